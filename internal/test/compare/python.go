//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// python returns the interpreter for both Python benchmarks. It prefers one that has
// PySyncObj, since only Debian's own interpreter can import the Debian package.
func (t *testbed) python() (interpreter, pySyncObjVersion string) {
	for _, p := range []string{"python3", "/usr/bin/python3"} {
		if v := t.version(p, "-c", "from pysyncobj.version import VERSION; print(VERSION)"); v != "" {
			return p, v
		}
	}
	return "python3", ""
}

// pythonClient drives a syncsh cluster through the client that "syncsh generate py" writes.
func (t *testbed) pythonClient(c *cluster) (driver, error) {
	python, _ := t.python()
	if t.version(python, "--version") == "" {
		return driver{}, missing("Python", "apt-get install python3")
	}
	if _, err := t.output(t.syncsh, "generate", "py", "-c", c.addr, "-o", t.path("bank_client.py")); err != nil {
		return driver{}, err
	}
	w, err := t.startWorker("python", python, t.path("drive_syncsh.py"), c.addr)
	return driver{system: syncshPython, run: w.run}, err
}

// pySyncObjCluster starts three processes. PySyncObj is a library without a separate
// client, so the leader's process generates the load.
func (t *testbed) pySyncObjCluster() (*cluster, error) {
	python, version := t.python()
	if version == "" {
		return nil, missing("PySyncObj", "apt-get install python3-pysyncobj")
	}
	addrs, err := t.freeAddrs(3)
	if err != nil {
		return nil, err
	}
	nodes := make([]*worker, len(addrs))
	for i, addr := range addrs {
		name := fmt.Sprint("pysyncobj-", i+1)
		args := slices.Concat([]string{t.path("drive_pysyncobj.py"), t.path(name), addr}, addrs[:i], addrs[i+1:])
		if nodes[i], err = t.startWorker(name, python, args...); err != nil {
			return nil, err
		}
	}
	var leader *worker
	err = t.await("PySyncObj", func(context.Context) error {
		for _, leader = range nodes {
			var leads bool
			if err := leader.call(&leads, "leads"); err != nil || leads {
				return err
			}
		}
		return errors.New("no leader")
	})
	if err != nil {
		return nil, err
	}
	c := &cluster{name: string(pySyncObj3), ledger: leader, drivers: []driver{{system: pySyncObj3, run: leader.run}},
		version: fmt.Sprintf("PySyncObj %s (Python %s)", version, t.version(python, "--version"))}
	return c, c.openAccounts(t.ctx, t.accounts)
}

// worker is a Python process that serves requests on its standard input: see workloads/load.py.
type worker struct {
	requests  *json.Encoder
	responses *json.Decoder
}

func (t *testbed) startWorker(name, python string, args ...string) (*worker, error) {
	cmd := t.command(python, args...)
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &worker{json.NewEncoder(in), json.NewDecoder(out)}, t.start(name, cmd)
}

func (w *worker) call(result any, request ...any) error {
	if err := w.requests.Encode(request); err != nil {
		return err
	}
	return w.responses.Decode(result)
}

func (w *worker) run(_ context.Context, l load) (s sample, err error) {
	err = w.call(&s, "run", l)
	return s, err
}

func (w *worker) open(_ context.Context, first, end int) error {
	return w.call(new(any), "open", first, end, openingBalance)
}

func (w *worker) audit(_ context.Context, first, end int) (sum int64, err error) {
	err = w.call(&sum, "audit", first, end)
	return sum, err
}

func (w *worker) count(context.Context) (n int64, err error) {
	err = w.call(&n, "count")
	return n, err
}
