// Package doctor diagnoses common cluster problems. On this host it checks ports, disk
// speed, free space and the open file limit. Across members it checks reachability, clock
// skew, versions, architectures and durability.
//
// Its only side effects are temporary files of at most 1 MiB, written in or above the data
// directory to test the disk. Start with Run.
package doctor

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/persist"
)

// Status is the outcome of a check.
type Status string

const (
	OK   Status = "ok"
	Warn Status = "warn" // works, but poorly or not for long
	Fail Status = "fail" // will not work
	Skip Status = "skip" // could not be checked
)

// Check is the result of one check.
type Check struct {
	Name   string `json:"check"`
	Of     string `json:"of,omitempty"` // the address, directory or node that was checked
	Status Status `json:"status"`
	Seen   string `json:"seen"`
	Advice string `json:"advice,omitempty"` // the remedy; empty if Status is OK
}

// Text returns what was checked, the finding and the remedy on one line.
func (c Check) Text() string {
	text := strings.TrimSpace(c.Name+" "+c.Of) + ": " + c.Seen
	if c.Advice != "" {
		text += "; " + c.Advice
	}
	return text
}

// Report holds the results of all checks.
type Report struct {
	OK     bool    `json:"ok"` // nothing failed
	Checks []Check `json:"checks"`
}

// Options selects what to check.
type Options struct {
	Client   client.Config // for connecting to the cluster; Timeout must be set
	Expected bool          // treat an unreachable cluster as a failure, not a warning
	Addr     string        // listen address to check; empty to skip
	Data     string        // data directory to check; empty to skip
}

// Run performs all checks.
func Run(ctx context.Context, o Options) *Report {
	r := &Report{OK: true}
	r.add(filesHere())
	if o.Addr != "" {
		r.add(port(ctx, o.Addr, o.Client)...)
	}
	if o.Data != "" {
		r.add(disk(o.Data)...)
		if _, err := os.Stat(filepath.Join(o.Data, persist.IdentityFile)); err == nil {
			r.add(Check{"contents", o.Data, Skip, "the node's files were not read", "to check them, stop the node and run 'syncsh verify'"})
		}
	}
	if o.Addr != "" && o.Data != "" {
		r.add(occupant(ctx, o)...)
	}
	r.add(cluster(ctx, o)...)
	return r
}

func (r *Report) add(checks ...Check) {
	for _, c := range checks {
		r.OK = r.OK && c.Status != Fail
		r.Checks = append(r.Checks, c)
	}
}

// Write prints one line for each check.
func (r *Report) Write(w io.Writer) error {
	for _, c := range r.Checks {
		if _, err := fmt.Fprintf(w, "%-4s  %s\n", c.Status, c.Text()); err != nil {
			return err
		}
	}
	return nil
}
