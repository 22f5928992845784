// Package inspect describes and checks logs and snapshots, for syncsh inspect, log cat, verify and
// recover. It changes no file. The JSON names of its types are part of those commands' stable output.
package inspect

import (
	"errors"
	"fmt"
	"io"

	"github.com/syncsh/syncsh/internal/cli/datadir"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/persist"
)

const inUse = "in use by a running node: its latest writes may be missing or appear incomplete"

// Summarize prints a summary of a data directory, a snapshot or a backup. It reports whether it found no
// corruption.
func Summarize(path string, asJSON bool) (intact bool, err error) {
	if datadir.IsFile(path) {
		return summarizeFile(path, asJSON)
	}
	c, err := datadir.Read(path, persist.InspectOptions{Beside: true, Seals: true})
	if err != nil {
		return false, err
	}
	if err := c.Unfinished(); errors.Is(err, persist.ErrUnfinished) {
		c.Notes = append(c.Notes, err.Error())
	}
	foreign, _ := c.Foreign()
	for _, f := range foreign {
		c.Damage = append(c.Damage, f)
	}
	state, err := measureNewest(c)
	if errors.Is(err, persist.ErrDamage) {
		c.Damage = append(c.Damage, err)
	} else if err != nil { // for example, a running node has just deleted it
		c.Notes = append(c.Notes, "could not read the state in the newest snapshot: "+tty.OneLine(err))
	}
	s := summaryOf(c)
	s.State = state
	if asJSON {
		return len(c.Damage) == 0, render.PrintJSON(s)
	}
	return len(c.Damage) == 0, tty.Buffered(s.write)
}

// summarizeFile prints the header of a snapshot file and reports any corruption in the file.
func summarizeFile(path string, asJSON bool) (intact bool, err error) {
	r, err := persist.OpenSnapshotFile(path, nil)
	if errors.Is(err, persist.ErrDamage) {
		return false, fmt.Errorf("%w; expected a data directory, a snapshot file or a backup", err)
	}
	if err != nil {
		return false, startup.Error(err)
	}
	meta := r.Meta()
	r.Close()
	_, err = persist.CheckSnapshotFile(path, nil)
	if err != nil && !errors.Is(err, persist.ErrDamage) {
		return false, err
	}
	v := snapshotOf(path, meta, err)
	v.Notes = persist.SnapshotFileNotes(path, meta.Index)
	if err == nil {
		if v.State, err = measure(persist.OpenSnapshotFile(path, nil)); err != nil {
			fmt.Fprintln(tty.Stderr, "syncsh: could not read the state in the snapshot:", tty.OneLine(err))
		}
	}
	if asJSON {
		return v.Damage == "", render.PrintJSON(v)
	}
	fmt.Fprintf(tty.Stdout, "snapshot %s: the state after index %d, term %d, %d bytes\n", path, v.Index, v.Term, v.Bytes)
	t := tty.NewTable(tty.Stdout)
	v.Config.write(t)
	t.Flush()
	v.State.write(tty.Stdout)
	for _, n := range v.Notes {
		fmt.Fprintf(tty.Stdout, "note: %s\n", n)
	}
	if v.Damage != "" {
		fmt.Fprintf(tty.Stdout, "damaged: %s\n", v.Damage)
	}
	return v.Damage == "", nil
}

// Log prints a range of a data directory's log. It reports whether it found no corruption.
func Log(path string, r Range, asJSON bool) (intact bool, err error) {
	c, err := datadir.Read(path, persist.InspectOptions{Beside: true})
	if err != nil {
		return false, err
	}
	err = tty.Buffered(func(w io.Writer) error { return printLog(w, c, r, asJSON) })
	if c.InUse {
		fmt.Fprintln(tty.Stderr, "syncsh: "+inUse)
	}
	datadir.NoteTorn(c.Torn)
	for _, d := range c.Damage {
		fmt.Fprintf(tty.Stderr, "syncsh: damaged: %s\n", tty.OneLine(d))
	}
	return len(c.Damage) == 0, err
}
