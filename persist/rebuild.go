package persist

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/raft"
)

// Restore and Recover build the new directory in a subdirectory of the target. Once it is
// complete, they move its files into the target, ending with the identity file. Open
// rejects a directory whose rebuild was interrupted.
//
// The result belongs to a new member of a new cluster. The old identity is never reused,
// because the old member may have cast votes or acknowledged entries that the copy lacks
// (scenario 57).
const (
	buildingDir = "building" // holds the build in progress; a retry starts over unless the old identity file is already gone
	builtDir    = "built"    // holds the finished build once the old files are gone
	// replacedPrefix starts the name of the subdirectory to which Recover moves the old
	// files. The rest of the name is the new member's ID.
	replacedPrefix = "replaced-by-"
)

// ScratchPattern is the os.CreateTemp pattern for temporary files that other processes may
// keep in a data directory. Restore ignores them, and Load removes them.
const ScratchPattern = ".syncsh-*" + tmpSuffix

// rebuildSaveBytes is the approximate size of each Save when rebuilding the log.
const rebuildSaveBytes = 4 << 20

var (
	// ErrNotEmpty is returned by Restore when the target directory is not empty.
	ErrNotEmpty = errors.New("directory is not empty")
	// ErrNothing is returned by Recover for a directory that holds no state.
	ErrNothing = errors.New("there is nothing to recover")
	// ErrUnfinished is returned by Open when a Recover or Restore was interrupted.
	ErrUnfinished = errors.New("unfinished")
)

// stage is the progress of an interrupted Recover or Restore.
type stage uint8

const (
	untouched  stage = iota // the directory is unchanged
	restoring               // a Restore was interrupted; the files may be incomplete
	movingAway              // buildingDir is complete, and the old identity is gone
	movingIn                // builtDir is complete
)

// Restore creates a data directory from a snapshot file, keeping the snapshot's state and
// index. The directory must be empty, apart from Options.RestoreBeside, or not exist. The given member becomes the only voter
// of a new cluster. Both the member ID and the cluster ID must be new.
func Restore(file, dir string, self raft.Member, cluster string, o Options) (raft.SnapshotMeta, error) {
	o = o.withDefaults()
	if err := o.FS.MkdirAll(dir); err != nil {
		return raft.SnapshotMeta{}, err
	}
	names, err := o.FS.List(dir)
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	names = slices.DeleteFunc(names, func(n string) bool {
		scratch, _ := filepath.Match(ScratchPattern, n)
		return scratch || n == "lost+found" || slices.Contains(o.RestoreBeside, n)
	})
	if len(names) > 0 {
		return raft.SnapshotMeta{}, fmt.Errorf("%s: %w", dir, ErrNotEmpty)
	}
	r, err := OpenSnapshotFile(file, o.FS)
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	defer r.Close()
	meta := r.Meta()
	b := builder{dir: dir, self: self, cluster: cluster, opt: o}
	err = b.build(r, &meta, raft.HardState{Term: meta.Term, Commit: meta.Index}, nil)
	if err == nil {
		err = b.finish()
	}
	if err == nil {
		err = b.moveIn()
	}
	if err != nil {
		return raft.SnapshotMeta{}, errors.Join(fmt.Errorf("restore into %s: %w", dir, err), b.remove(buildingDir))
	}
	return meta, nil
}

// Recover rebuilds a data directory so that the given member is the only voter of a new
// cluster. Both the member ID and the cluster ID must be new, and no node may be using the
// directory. All entries up to any torn write are kept, committed or not. Recover fails on
// corruption that would make Load fail (see Contents.Stops). It returns the directory to
// which it moved the old files.
//
// If Recover is interrupted, call it again to resume. Once Recover has begun to move the old files,
// Open rejects the directory until a Recover has completed.
func Recover(dir string, self raft.Member, cluster string, o Options) (replaced string, err error) {
	o = o.withDefaults()
	o.Sync = true
	b := builder{dir: dir, self: self, cluster: cluster, opt: o}
	lock, err := o.FS.Lock(b.file(lockName))
	if err != nil {
		return "", fmt.Errorf("data directory %s: %w", dir, err)
	}
	defer lock.Close()
	if err := b.recover(); err != nil {
		return "", fmt.Errorf("data directory %s: %w", dir, err)
	}
	return b.replaced, nil
}

func (b *builder) recover() error {
	at, err := b.stage()
	if err != nil {
		return err
	}
	if at < movingAway {
		if err := b.prepare(); err != nil {
			return err
		}
	}
	if err := b.nameReplaced(at == movingIn); err != nil {
		return err
	}
	if at < movingIn {
		if err := b.moveAway(); err != nil {
			return err
		}
	}
	return b.moveIn()
}

// stage determines how far an interrupted Recover or Restore got. It tells the two apart by
// the replacedPrefix subdirectory, which Recover creates before it moves any file.
func (b *builder) stage() (stage, error) {
	names, err := b.opt.FS.List(b.dir)
	if err != nil {
		return untouched, err
	}
	built, err := b.exists(builtDir, IdentityFile)
	if err != nil || (!built && (slices.Contains(names, IdentityFile) || !slices.Contains(names, buildingDir))) {
		return untouched, err
	}
	recovery := slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, replacedPrefix) })
	switch {
	case !recovery:
		return restoring, nil
	case built:
		return movingIn, nil
	}
	return movingAway, nil
}

// RecoveryBegun reports whether a Recover of dir was interrupted and must be run again.
func RecoveryBegun(dir string, f FS) (bool, error) {
	if f == nil {
		f = OSFS()
	}
	b := builder{dir: dir, opt: Options{FS: readOnly(f)}}
	at, err := b.stage()
	return at >= movingAway, err
}

// RestoreWasMovingIn reports whether a Restore into dir was interrupted while it moved the finished files into place.
func RestoreWasMovingIn(dir string) bool {
	b := builder{dir: dir, opt: Options{FS: readOnly(OSFS())}}
	at, _ := b.stage() // after an error, it is untouched
	built, _ := b.exists(builtDir, IdentityFile)
	return at == restoring && built
}

// checkRebuildFinished returns ErrUnfinished if a Recover or Restore was interrupted. Otherwise a node
// would start with an empty log, which the rebuilt directory would later overwrite.
func (d *Dir) checkRebuildFinished() error {
	b := builder{dir: d.path, opt: d.opt}
	at, err := b.stage()
	switch {
	case err != nil || at == untouched:
		return err
	case at == restoring:
		return fmt.Errorf("%w: 'syncsh restore' was interrupted here; run it again", ErrUnfinished)
	}
	return fmt.Errorf("%w: 'syncsh recover' was interrupted here; run 'syncsh recover --data %s --force-new-cluster' to complete it", ErrUnfinished, d.path)
}

// nameReplaced sets b.replaced, the directory for the old files. Its name contains the new
// member's ID, which is read from disk because an interrupted Recover may already have
// chosen one.
func (b *builder) nameReplaced(built bool) error {
	d := &Dir{path: b.file(buildingDir), fs: b.opt.FS}
	if built {
		d.path = b.file(builtDir)
	}
	if err := d.readIdentity(); err != nil {
		return err
	}
	b.replaced = b.file(replacedPrefix + d.identity.NodeID.String())
	return nil
}

// builder builds a data directory inside another one.
type builder struct {
	dir      string
	self     raft.Member
	cluster  string
	opt      Options
	replaced string
}

func (b *builder) file(name ...string) string {
	return filepath.Join(append([]string{b.dir}, name...)...)
}

func (b *builder) exists(name ...string) (bool, error) {
	f, err := b.opt.FS.Open(b.file(name...))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, f.Close()
}

// prepare builds the new directory from the old one.
func (b *builder) prepare() error {
	for _, name := range []string{buildingDir, builtDir} {
		if err := b.remove(name); err != nil {
			return err
		}
	}
	c := &Contents{Path: filepath.Clean(b.dir), dir: &Dir{path: b.dir, fs: readOnly(b.opt.FS)}}
	if err := c.read(true); err != nil {
		return err
	}
	if stops := c.Stops(); len(stops) > 0 {
		return errors.Join(stops...)
	}
	entries, hard, err := c.recoveredLog(b.self)
	if err != nil {
		return err
	}
	var r *SnapshotReader
	if c.Snapshot != nil {
		if r, err = c.OpenSnapshot(*c.Snapshot); err != nil {
			return err
		}
		defer r.Close()
	}
	return b.build(r, c.Snapshot, hard, entries)
}

// recoveredLog returns the entries and hard state of the recovered log: the old entries
// followed by a single-voter configuration, all committed.
func (c *Contents) recoveredLog(self raft.Member) ([]raft.Entry, raft.HardState, error) {
	hard := raft.HardState{Term: c.HardState.Term, Vote: self.ID}
	if c.Snapshot != nil {
		hard.Commit, hard.Term = c.Snapshot.Index, max(hard.Term, c.Snapshot.Term)
	}
	if n := len(c.Entries); n > 0 {
		hard.Commit, hard.Term = c.Entries[n-1].Index, max(hard.Term, c.Entries[n-1].Term)
	}
	if hard.Commit == 0 {
		return nil, hard, ErrNothing
	}
	hard.Term++
	hard.Commit++
	only := raft.Entry{
		Index: hard.Commit, Term: hard.Term, Span: 1, Kind: raft.EntryConfig,
		Data: raft.AppendConfiguration(nil, raft.Configuration{Members: []raft.Member{self}}),
	}
	return append(slices.Clip(c.Entries), only), hard, nil
}

// build creates a complete, durable data directory in buildingDir from a snapshot, which
// may be nil, and the entries after it.
func (b *builder) build(r *SnapshotReader, meta *raft.SnapshotMeta, hard raft.HardState, entries []raft.Entry) error {
	o := b.opt
	o.Sync, o.Go = true, nil
	d, err := Open(b.file(buildingDir), o)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.SetIdentity(Identity{NodeID: b.self.ID, Name: b.self.Name, Cluster: b.cluster}); err != nil {
		return err
	}
	if _, err := d.Load(); err != nil {
		return err
	}
	write := func(w io.Writer) error { _, err := io.Copy(w, r); return err }
	if o.Rewrite != nil {
		var content io.Reader
		if r != nil {
			content = r
		}
		if hard.Commit, write, err = o.Rewrite(content, entries); err != nil {
			return err
		}
		meta, entries = &raft.SnapshotMeta{Index: hard.Commit, Term: hard.Term}, nil
	}
	save := raft.Save{HardState: &hard}
	if meta != nil {
		fresh, err := d.writeFirstSnapshot(write, *meta, raft.Configuration{Members: []raft.Member{b.self}})
		if err != nil {
			return err
		}
		save.Reset = &fresh
	}
	for {
		n, bytes := 0, 0
		for n < len(entries) && bytes < rebuildSaveBytes {
			bytes += len(entries[n].Data) + itemHeadMax
			n++
		}
		save.Entries = entries[:n]
		if err := d.Append(save); err != nil {
			return err
		}
		if err := d.Sync(); err != nil {
			return err
		}
		entries = entries[n:]
		save = raft.Save{}
		if len(entries) == 0 {
			break
		}
	}
	return d.Close()
}

func (d *Dir) writeFirstSnapshot(write func(io.Writer) error, meta raft.SnapshotMeta, c raft.Configuration) (raft.SnapshotMeta, error) {
	w, err := d.CreateSnapshot(meta.Index, meta.Term, c)
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	if err := write(w); err != nil {
		w.Abort()
		return raft.SnapshotMeta{}, err
	}
	return w.Finish()
}

// moveAway moves the old files aside, starting with the identity file. Once that file is
// gone, Open rejects the directory and buildingDir counts as complete.
func (b *builder) moveAway() error {
	o := b.opt.FS
	if err := o.MkdirAll(b.replaced); err != nil {
		return err
	}
	if err := o.SyncDir(b.dir); err != nil {
		return err
	}
	names, err := o.List(b.dir)
	if err != nil {
		return err
	}
	if slices.Contains(names, IdentityFile) {
		if err := b.move(b.dir, b.replaced, IdentityFile); err != nil {
			return err
		}
	}
	names = slices.DeleteFunc(names, func(n string) bool {
		reserved := n == IdentityFile || n == lockName || n == buildingDir || n == "lost+found"
		return reserved || strings.HasPrefix(n, replacedPrefix)
	})
	if err := b.move(b.dir, b.replaced, names...); err != nil {
		return err
	}
	return b.finish()
}

// move durably moves the named files to another directory.
func (b *builder) move(from, to string, names ...string) error {
	for _, name := range names {
		if err := b.opt.FS.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return errors.Join(b.opt.FS.SyncDir(to), b.opt.FS.SyncDir(from))
}

// finish renames buildingDir to builtDir, to record that moveIn is the only step left.
func (b *builder) finish() error {
	if err := b.opt.FS.Rename(b.file(buildingDir), b.file(builtDir)); err != nil {
		return err
	}
	return b.opt.FS.SyncDir(b.dir)
}

// moveIn moves builtDir's files into the data directory, ending with the identity file.
func (b *builder) moveIn() error {
	built := b.file(builtDir)
	names, err := b.opt.FS.List(built)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(n string) bool { return n == IdentityFile || n == lockName })
	if err := b.move(built, b.dir, names...); err != nil {
		return err
	}
	if err := b.move(built, b.dir, IdentityFile); err != nil {
		return err
	}
	return b.remove(builtDir)
}

func (b *builder) remove(name string) error {
	names, err := b.opt.FS.List(b.file(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, n := range names {
		if err := b.opt.FS.Remove(b.file(name, n)); err != nil {
			return err
		}
	}
	return b.opt.FS.Remove(b.file(name))
}
