package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/past"
	"github.com/syncsh/syncsh/luafsm"
)

func newAt() *cobra.Command {
	var backup string
	cmd := &cobra.Command{
		Use:   "at WHEN [LUA]",
		Short: "Query the state at a point in time",
		Long: `Replays the log up to a point in time and evaluates Lua code on that state. Pass
- to read the code from standard input, or omit the code to open a REPL. The state
is read-only; '.explain CALL' shows what a call would have done.

` + aboutMoments + `

` + aboutPast + `

The index, time and digest of that state are printed to standard error. With
--json and no Lua code, they are printed to standard output as JSON instead.

--backup saves that state as a backup, from which 'syncsh restore' can create a
new cluster.`,
		Example: `  syncsh at 12345 'kv:get("user:5")' --data ./n1
  syncsh at 10m --data ./n1
  syncsh at '2026-12-17 07:34' --backup before.snap --data ./n1`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f := addPastFlags(cmd)
	cmd.Flags().StringVar(&backup, "backup", "", "write the state to this file, which must not exist")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if backup != "" && len(args) > 1 {
			return usage("--backup can't be combined with a Lua argument")
		}
		var v *luafsm.Version
		err := f.with(cmd.Context(), func(ctx context.Context, p *asked) error {
			index, err := p.moment(args[0])
			if err != nil {
				return err
			}
			if backup != "" {
				return f.backup(ctx, p, index, backup)
			}
			m, err := p.At(ctx, index)
			if err != nil {
				return err
			}
			p.bar.Clear()
			v = m.Publish()
			if !f.json {
				fmt.Fprintln(tty.Stderr, aboutState(v))
			}
			switch {
			case len(args) > 1:
				err = f.eval(ctx, v, args[1])
			case f.json:
				err = printJSON(momentOf(m))
			} // The REPL handles signals itself, so it starts only after this callback returns.
			if err != nil {
				return err
			}
			return p.Check(ctx, index)
		})
		if err != nil || v == nil || len(args) > 1 || f.json {
			return err
		}
		return repl.Run(cmd.Context(), repl.Config{Node: f.node(v), Extra: pastCommands(f.data, uint64(v.Index()))})
	}
	return cmd
}

// momentView is the JSON form of a point in time.
type momentView struct {
	Index  uint64 `json:"index"`
	Clock  int64  `json:"clock_ms"`
	Digest string `json:"digest"`
}

func momentOf(m *luafsm.Machine) momentView {
	return momentView{uint64(m.Index()), m.Clock(), m.Digest().String()}
}

func aboutState(v *luafsm.Version) string {
	return fmt.Sprintf("after index %d, %s, digest %s", v.Index(), logTime(v.Clock()), v.Digest())
}

// node returns a read-only node that serves v. Queries print to standard error.
func (f *pastFlags) node(v *luafsm.Version) *past.Node {
	return past.NewNode(f.data, v, func(object, text string) { fmt.Fprintf(tty.Stderr, "%s: %s\n", object, text) })
}

// eval evaluates Lua on the past state v, as the REPL would.
func (f *pastFlags) eval(ctx context.Context, v *luafsm.Version, text string) error {
	var in io.Reader = strings.NewReader(text)
	if text == "-" {
		in = os.Stdin
	}
	n := f.node(v)
	s := shell.New(shell.Config{Cluster: n, JSON: f.json, Out: tty.Stdout, Err: tty.Stderr})
	defer s.Close()
	return repl.RunInput(ctx, repl.NewConsole(s, n, "eval", pastCommands(f.data, uint64(v.Index()))), in)
}

func (f *pastFlags) backup(ctx context.Context, p *asked, index uint64, file string) error {
	if _, err := os.Lstat(file); !errors.Is(err, os.ErrNotExist) {
		return usage("%v", cmp.Or(err, fmt.Errorf("%s already exists", file)))
	}
	m, meta, err := p.Backup(ctx, index, file)
	if err != nil {
		return err
	}
	p.bar.Clear()
	if f.json {
		err = printJSON(struct {
			File  string `json:"file"`
			Bytes uint64 `json:"bytes"`
			momentView
		}{file, meta.Bytes, momentOf(m)})
	} else {
		_, err = fmt.Fprintf(tty.Stdout, "%s: the state after index %d, %s, digest %s, %d bytes\n", file, m.Index(), logTime(m.Clock()), m.Digest(), meta.Bytes)
	}
	if err != nil {
		return err
	}
	return p.Check(ctx, index)
}

// dotAt returns the REPL's .at command for a data directory.
func dotAt(data string) func(ctx context.Context, p *asked, c *repl.Console, arg string) error {
	return func(ctx context.Context, p *asked, c *repl.Console, arg string) error {
		when, text, _ := strings.Cut(arg, " ")
		if clock, rest, _ := strings.Cut(text, " "); isTime(when + " " + clock) {
			when, text = when+" "+clock, rest
		}
		if text == "" {
			return usage(".at requires a point in time and Lua code, such as '.at 10m counter.value'")
		}
		index, err := p.moment(strings.Trim(when, `'"`))
		if err != nil {
			return err
		}
		m, err := p.At(ctx, index)
		if err != nil {
			return err
		}
		v := m.Publish()
		fmt.Fprintln(c.Session, aboutState(v))
		f := &pastFlags{data: data, json: c.Session.JSON.Load()}
		n := f.node(v)
		conf := c.Session.Config()
		conf.Cluster, conf.JSON = n, f.json
		s := shell.New(conf)
		defer s.Close()
		if err := repl.RunInput(ctx, repl.NewConsole(s, n, "input", nil), strings.NewReader(text)); err != nil {
			return err
		}
		return p.Check(ctx, index)
	}
}
