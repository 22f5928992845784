package persist

// Deleting a full segment takes tens of milliseconds, for which the log must not wait. So the log only
// gives it a temporary name, and sweep deletes it. After a crash, Load deletes all temporary files.

// removeLater takes a file out of the directory's contents, and leaves its deletion to sweep. It
// deletes the file itself if there is no other goroutine, or if the log is waiting for the space.
func (d *Dir) removeLater(name string) error {
	if d.opt.Go == nil || d.Space() != nil {
		return d.remove(name)
	}
	if d.fs.Rename(d.file(name), d.file(name+tmpSuffix)) != nil {
		return d.remove(name)
	}
	d.abandon(name + tmpSuffix)
	return nil
}

// abandon leaves a temporary file to the next sweep.
func (d *Dir) abandon(tmp string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.abandoned = append(d.abandoned, tmp)
}

// discard removes a temporary file, or leaves that to the next sweep.
func (d *Dir) discard(tmp string) {
	if d.remove(tmp) != nil {
		d.abandon(tmp)
	}
}

// sweepInBackground starts a sweep, if there are abandoned files.
func (d *Dir) sweepInBackground() {
	d.mu.Lock()
	due := len(d.abandoned) > 0
	d.mu.Unlock()
	if due && d.opt.Go != nil {
		d.inBackground(d.sweep)
	}
}

// sweep deletes the abandoned files. It first waits for a sweep that is in progress, so their space is
// free when it returns. A file that can't be deleted stays abandoned.
func (d *Dir) sweep() {
	d.sweeping.Lock()
	defer d.sweeping.Unlock()
	d.mu.Lock()
	abandoned := d.abandoned
	d.abandoned = nil
	d.mu.Unlock()
	for _, tmp := range abandoned {
		if d.remove(tmp) != nil {
			d.abandon(tmp)
			continue
		}
		d.swept.Add(1)
	}
}

// inBackground runs f through Options.Go, which must be set. Close waits for it.
func (d *Dir) inBackground(f func()) {
	d.background.Add(1)
	d.opt.Go(func() {
		defer d.background.Done()
		f()
	})
}
