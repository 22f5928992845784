package restore

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Report is the result of a verification, as `syncsh verify --json` prints it.
type Report struct {
	OK        bool     `json:"ok"`
	Path      string   `json:"path"`
	Segments  int      `json:"segments"`
	Entries   int      `json:"entries"` // log entries after the newest snapshot
	Snapshots []State  `json:"snapshots"`
	Torn      *Torn    `json:"torn,omitempty"`
	Notes     []string `json:"notes,omitempty"`
	Damage    []Damage `json:"damage"`

	// LastIndex is where the log of an intact data directory ends. Nothing records where it should end.
	LastIndex uint64 `json:"last_index,omitempty"`

	History    *History `json:"history,omitempty"`
	NotChecked []string `json:"not_checked,omitempty"` // files and subdirectories that OK does not cover
	Warnings   []string `json:"warnings,omitempty"`    // why a newer backup may have been passed over
}

// History counts the files in a data directory's history that were checked.
type History struct {
	Segments  int `json:"segments"`
	Snapshots int `json:"snapshots"`
}

// Checks are the checks of a data directory that depend on other packages.
type Checks struct {
	Entry func(raft.Entry) error
	Notes map[string]func(content []byte) error // by file name
}

// State describes a snapshot that was loaded successfully.
type State struct {
	File   string `json:"file"`
	Index  uint64 `json:"index"`
	Digest string `json:"digest"`
	Users  int    `json:"-"`

	empty      bool   // it has no objects
	unfinished string // describes the unfinished migrations, if there are any
}

// Torn is an incomplete write at the end of the log.
type Torn struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Bytes  int64  `json:"bytes"`
}

// Damage is one instance of corruption.
type Damage struct {
	File   string `json:"file"` // empty if several files are affected
	Offset int64  `json:"offset"`
	Text   string `json:"text"`
}

// DamageOf converts a corruption error to a Damage.
func DamageOf(err error) Damage {
	damage := Damage{Text: strings.ReplaceAll(err.Error(), "\n", "; ")}
	if d, ok := errors.AsType[*persist.DamageError](err); ok {
		damage.File, damage.Offset = d.File, d.Offset
	}
	return damage
}

// VerifyFile checks a snapshot or backup. A nil fs means the OS file system. Corruption is
// recorded in the report; an error means that the file could not be checked.
func VerifyFile(path string, fs persist.FS) (*Report, error) {
	r := &Report{Path: path, Snapshots: []State{}, Damage: []Damage{}}
	meta, err := persist.CheckSnapshotFile(path, fs)
	if err == nil {
		err = r.load(path, meta, func() (*persist.SnapshotReader, error) { return persist.OpenSnapshotFile(path, fs) })
	}
	if err := r.note(err); err != nil {
		return nil, err
	}
	r.OK = len(r.Damage) == 0
	if r.OK && r.Snapshots[0].unfinished != "" {
		r.Notes = append(r.Notes, r.Snapshots[0].unfinished)
	}
	if r.OK && r.Snapshots[0].empty {
		r.Notes = append(r.Notes, "this backup has no objects; it may precede the cluster's first deploy")
	}
	return r, nil
}

// VerifyDir checks a data directory, which must have been inspected with the Deep option.
// Every file that holds data is either checked or listed in Report.NotChecked.
func VerifyDir(path string, c *persist.Contents, checks Checks) (*Report, error) {
	r := &Report{Path: path, Segments: len(c.Segments), Entries: len(c.Entries), Notes: c.Notes, Snapshots: []State{}, Damage: []Damage{}}
	if t := c.Torn; t != nil {
		r.Torn = &Torn{t.File, t.Offset, t.Bytes}
	}
	for _, d := range c.Damage {
		r.Damage = append(r.Damage, DamageOf(d))
	}
	for _, s := range c.Snapshots {
		if s.Err != nil {
			continue
		}
		err := r.load(s.Name, s.Meta, func() (*persist.SnapshotReader, error) { return c.OpenSnapshot(s.Meta) })
		if err := r.note(err); err != nil {
			return nil, err
		}
	}
	for _, e := range c.Entries {
		if err := checks.Entry(e); err != nil {
			r.Damage = append(r.Damage, Damage{Text: fmt.Sprintf("log entry %d of term %d can't be read: %v", e.Index, e.Term, err)})
		}
	}
	if err := r.note(c.Unfinished()); err != nil {
		return nil, err
	}
	if err := r.note(c.CheckSeals()); err != nil {
		return nil, err
	}
	if err := r.checkOtherFiles(c, checks); err != nil {
		return nil, err
	}
	if err := r.checkHistory(c); err != nil {
		return nil, err
	}
	r.checkOrigin(c)
	r.OK = len(r.Damage) == 0
	if r.OK {
		r.LastIndex = uint64(c.LastIndex())
		r.noteMissingEntries(c)
	}
	if r.LastIndex > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("entries after index %d that were erased from the end of the log can't be detected", r.LastIndex))
	}
	return r, nil
}

// noteMissingEntries notes the first gap in the log after the oldest snapshot. That is no corruption:
// a node skips entries when it installs the leader's snapshot, and deletes them if its disk is full.
func (r *Report) noteMissingEntries(c *persist.Contents) {
	switch first, last, err := c.FirstGap(); {
	case err != nil:
		r.Notes = append(r.Notes, fmt.Sprintf("the log before the newest snapshot can't be replayed: %v", err))
	case first > 0:
		r.Notes = append(r.Notes, fmt.Sprintf("the log lacks entries %d to %d, so a replay from an earlier snapshot ends there; "+
			"a segment was deleted, or the node got a snapshot from the leader", first, last))
	}
}

// checkOrigin reports the snapshots that were copied from another cluster.
func (r *Report) checkOrigin(c *persist.Contents) {
	foreign, known := c.Foreign()
	for _, f := range foreign {
		r.Damage = append(r.Damage, Damage{File: f.File, Text: f.Error()})
	}
	if !known && len(r.Damage) == 0 {
		r.Notes = append(r.Notes, "no snapshot lists this node as a member; unless it was still joining, they were copied from another cluster")
	}
}

func (r *Report) checkOtherFiles(c *persist.Contents, checks Checks) error {
	names, err := c.OtherFiles()
	if err != nil {
		return err
	}
	for _, name := range names {
		check := checks.Notes[name]
		if check == nil {
			r.NotChecked = append(r.NotChecked, name)
			continue
		}
		content, err := c.ReadNote(name)
		if err == nil {
			if err = check(content); err != nil {
				err = &persist.DamageError{File: name, Reason: err.Error()}
			}
		}
		if err := r.note(err); err != nil {
			return err
		}
	}
	return nil
}

func (r *Report) checkHistory(c *persist.Contents) error {
	h, err := c.CheckHistory()
	if err != nil {
		return err
	}
	if h.Segments+h.Snapshots > 0 {
		r.History = &History{h.Segments, h.Snapshots}
	}
	for _, d := range h.Damage {
		r.Damage = append(r.Damage, DamageOf(d))
	}
	r.Notes = append(r.Notes, h.Gaps...)
	if len(h.Damage) > 0 {
		r.Notes = append(r.Notes, "only 'syncsh at', 'diff', 'blame' and 'rehearse' read the history; the node runs without it, and its corrupt files may be deleted")
	}
	r.NotChecked = append(r.NotChecked, h.Unchecked...)
	return nil
}

// note adds err to the report if it indicates bad data, and otherwise returns it.
func (r *Report) note(err error) error {
	if errors.Is(err, persist.ErrDamage) || errors.Is(err, persist.ErrFormat) || errors.Is(err, persist.ErrUnfinished) || errors.Is(err, luafsm.ErrBadDump) {
		r.Damage = append(r.Damage, DamageOf(err))
		return nil
	}
	return err
}

// load reads a snapshot into a state machine, as a node would.
func (r *Report) load(file string, meta raft.SnapshotMeta, open func() (*persist.SnapshotReader, error)) error {
	snapshot, err := open()
	if err != nil {
		return err
	}
	defer snapshot.Close()
	m, err := luafsm.Restore(space.Reader(snapshot), space.PackedOptions())
	if err == nil {
		_, err = io.Copy(io.Discard, snapshot) // only the end of the file shows that it is complete
	}
	switch {
	case errors.Is(err, persist.ErrDamage), errors.Is(err, space.ErrMemory):
		return err
	case err != nil:
		return &persist.DamageError{File: file, Reason: err.Error()}
	case m.Index() != meta.Index:
		return &persist.DamageError{File: file, Reason: fmt.Sprintf("the snapshot header has index %d, but the state inside has index %d", meta.Index, m.Index())}
	}
	r.Snapshots = append(r.Snapshots, State{File: file, Index: uint64(meta.Index), Digest: m.Digest().String(), Users: len(*m.Users()), empty: !hasObjects(m), unfinished: MigrationsText(m)})
	return nil
}

func hasObjects(m *luafsm.Machine) bool {
	v := m.Publish()
	defer v.Release()
	return len(v.Objects()) > 0
}

// MigrationsText describes the unfinished migrations in a backup, or returns "". People restore a backup
// to undo such a migration, and the newest one usually contains it.
func MigrationsText(m *luafsm.Machine) string {
	v := m.Publish()
	defer v.Release()
	list := v.Migrations()
	if len(list.Migrations) == 0 {
		return ""
	}
	first := list.Migrations[0]
	if list.Failed == 0 {
		return fmt.Sprintf("in this backup, the migration of %s to version %d has not finished; a restored cluster resumes it", first.Object, first.To)
	}
	text := fmt.Sprintf("in this backup, the migration of %s to version %d has halted", first.Object, first.To)
	if list.Failed > 1 {
		text += fmt.Sprintf(" (one of %d)", list.Failed)
	}
	return text + "; the object stays unavailable until you deploy a fix, or restore a backup from before the migration"
}
