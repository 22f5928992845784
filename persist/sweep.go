package persist

// Deleting a full segment takes tens of milliseconds, and the log must not wait that long. So the log
// only gives the segment a temporary name, and sweep deletes the file later. After a crash, Load
// deletes all temporary files.

// removeLater renames a file to a temporary name, and leaves its deletion to sweep. It deletes the file
// at once if there is no other goroutine, or if the log is waiting for the space.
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

// abandon queues a temporary file for deletion by the next sweep.
func (d *Dir) abandon(tmp string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.abandoned = append(d.abandoned, tmp)
}

// discard removes a temporary file. If that fails, it leaves the file to the next sweep.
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

// sweep deletes the abandoned files. It first waits for a sweep that is in progress, so the files'
// space is free when it returns. A file that can't be deleted stays abandoned.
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

// inBackground runs f through Options.Go, which must be set. Close waits for f to return.
func (d *Dir) inBackground(f func()) {
	d.background.Add(1)
	d.opt.Go(func() {
		defer d.background.Done()
		f()
	})
}
