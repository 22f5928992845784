//go:build linux

package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"
)

// restart measures a restart from a fresh snapshot.
func (t *testbed) restart(s *recordsServer) error {
	elapsed, err := t.timeRestart(s)
	if err != nil {
		return err
	}
	cpu, cpuErr := cpuTime(s.process.Process.Pid)
	resident, memoryErr := residentMiB(s.process.Process.Pid, "VmRSS")
	r := &s.result
	r.elapsed = append(r.elapsed, elapsed)
	r.cpu = append(r.cpu, cpu)
	r.resident = append(r.resident, resident)
	return errors.Join(cpuErr, memoryErr)
}

// restartWithLog measures the other extreme: it updates records until the server begins a snapshot by itself, and kills
// it then. A small run may end its updates before that.
func (t *testbed) restartWithLog(s *recordsServer) (err error) {
	const updatesPerLook = 10 * updatesInFlight
	if s.system == packedSyncsh { // its restarts are not reported
		return nil
	}
	// syncsh spaces its snapshots by the duration of the last one, which a new process doesn't know.
	if err := errors.Join(t.scatterUpdates(s, 1), s.snapshot(t.ctx)); err != nil {
		return err
	}
	for due := false; !due && s.updates < 10*t.accounts; {
		if err := t.scatterUpdates(s, updatesPerLook); err != nil {
			return err
		}
		if due, err = s.snapshotting(t.ctx); err != nil {
			return err
		}
	}
	s.result.withLog, err = t.timeRestart(s)
	return err
}

// timeRestart kills a server, and returns the seconds from its next start until it has served a read.
func (t *testbed) timeRestart(s *recordsServer) (float64, error) {
	kill(s.process)
	s.close()
	t.awaitIdle()
	began := time.Now()
	s.process = t.command(s.process.Path, s.process.Args[1:]...)
	if err := t.start("restarted "+string(s.system), s.process); err != nil {
		return 0, err
	}
	if err := t.await(string(s.system), s.reconnect); err != nil {
		return 0, err
	}
	_, err := s.sum(t.ctx, 0, 1)
	return time.Since(began).Seconds(), err
}

func (s *syncshRecords) snapshotting(context.Context) (bool, error) {
	unfinished, err := filepath.Glob(filepath.Join(s.dir, "snapshot-*.tmp"))
	return len(unfinished) > 0, err
}

func (s *redisRecords) snapshotting(ctx context.Context) (bool, error) {
	info, err := s.c.Do(ctx, s.c.B().Info().Section("persistence").Build()).ToString()
	return redisSaving.MatchString(info), err
}
