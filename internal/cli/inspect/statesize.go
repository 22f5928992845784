package inspect

import (
	"fmt"
	"io"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// stateSizeView is the size of the state in a snapshot.
type stateSizeView struct {
	Index uint64 `json:"index"`
	wire.Usage
}

// measure returns the size of the state in a snapshot. It streams the snapshot, so it is
// safe to run next to a node that is short of memory.
func measure(r *persist.SnapshotReader, err error) (*stateSizeView, error) {
	if err != nil {
		return nil, err
	}
	defer r.Close()
	bytes, objects, err := luafsm.Measure(r, wire.UsageObjectsMax)
	if err == nil {
		_, err = io.Copy(io.Discard, r) // only the end of the file shows that it is complete
	}
	if err != nil {
		return nil, err
	}
	return &stateSizeView{uint64(r.Meta().Index), wire.Usage{Bytes: bytes, Objects: node.ObjectUsages(objects)}}, nil
}

func measureNewest(c *persist.Contents) (*stateSizeView, error) {
	var newest *persist.SnapshotInfo
	for i, s := range c.Snapshots {
		if s.Err == nil && (newest == nil || s.Meta.Index > newest.Meta.Index) {
			newest = &c.Snapshots[i]
		}
	}
	if newest == nil {
		return nil, nil
	}
	return measure(c.OpenSnapshot(newest.Meta))
}

func (u *stateSizeView) write(w io.Writer) {
	if u == nil || len(u.Objects) == 0 {
		return
	}
	fmt.Fprintf(w, "\nstate at index %d: %d bytes\n", u.Index, u.Bytes)
	t := tty.NewTable(w)
	fmt.Fprintln(t, "OBJECT\tBYTES")
	for _, o := range u.Objects {
		fmt.Fprintf(t, "%s\t%d\n", o.Name, o.Bytes)
	}
	t.Flush() // w retains any write error
}
