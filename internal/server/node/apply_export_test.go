package node

import "github.com/syncsh/syncsh/internal/server/replica"

// BeforeDryRuns makes the applier call a function before each dry run.
func (c *Config) BeforeDryRuns(f func()) {
	c.onWork = func(w *replica.Work) {
		if w.Kind == replica.WorkDryRun {
			f()
		}
	}
}

// DuringScans makes the applier call a function whenever a scan for a schema advances.
func (c *Config) DuringScans(f func()) { c.onScan = f }

// SupportMachineVersion makes the node report an earlier release's machine version to the leader.
func (c *Config) SupportMachineVersion(version int) { c.machineVersion = version }
