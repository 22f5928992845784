//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"sync"
	"time"

	"github.com/redis/rueidis"
	"github.com/syncsh/syncsh/client"
)

const (
	// baseCents is the initial balance of record 0. Record i has baseCents+i.
	baseCents = 5000
	// updatesInFlight is the number of concurrent updates of records.
	updatesInFlight = 1024
	// updateStride is a prime that scatters consecutive updates over the records.
	updateStride = 7919
	// packedSyncsh is a node whose quota is only a quarter above its records' size, so that it packs them.
	packedSyncsh system = "syncsh, packed"
)

// recordsResult holds a system's figures for one dataset. The slices have one element per
// restart.
type recordsResult struct {
	inserting, updating float64   // peak resident MiB
	atRest              float64   // resident MiB
	updateCPU           float64   // microseconds for one update
	elapsed, cpu        []float64 // seconds
	resident            []float64 // MiB
	withLog             float64   // seconds for a restart when the next snapshot was due
}

// A recordStore is a client of a server that holds one dataset.
type recordStore interface {
	// add creates the records in [first, end).
	add(ctx context.Context, first, end int) error
	// increment adds 1 to the balance of a record.
	increment(ctx context.Context, i int) error
	// sum adds up the balances of the records in [first, end).
	sum(ctx context.Context, first, end int) (int64, error)
	// snapshot returns once a restart would have no log to replay.
	snapshot(ctx context.Context) error
	// snapshotting reports whether the server is writing a snapshot.
	snapshotting(ctx context.Context) (bool, error)
	// backup returns once the server has saved a copy of its state.
	backup(ctx context.Context) error
	// another returns a client with a connection of its own.
	another(ctx context.Context) (recordStore, error)
	// reconnect fails while a restarted server is still loading.
	reconnect(ctx context.Context) error
	close()
}

type recordsServer struct {
	recordStore
	system  system
	records int
	process *exec.Cmd
	updates int       // acknowledged so far
	updated time.Time // when the last update was acknowledged
	result  recordsResult
}

// measureRecords measures every dataset.
func (t *testbed) measureRecords(r *report) error {
	results := map[*dataset]map[system]recordsResult{}
	for _, d := range datasets {
		if d.unpublished && t.publishedOnly() {
			continue
		}
		var err error
		if results[d], err = t.measureDataset(d); err != nil {
			return fmt.Errorf("%s: %w", d.title, err)
		}
	}
	r.records = results
	return t.addSingleVersions(r)
}

// addSingleVersions adds the versions of syncsh and Redis to the report.
func (t *testbed) addSingleVersions(r *report) error {
	version, err := t.syncshVersion()
	r.versions = append(r.versions, version, t.redisVersion())
	return err
}

// startRecords starts one syncsh node and Redis for a dataset. Their files are named after the purpose.
func (t *testbed) startRecords(d *dataset, purpose string) ([]*recordsServer, error) {
	conn, addr, err := t.startRedis("redis-" + purpose)
	if err != nil {
		return nil, err
	}
	redis := &recordsServer{recordStore: &redisRecords{d, conn, addr}, system: redis1, records: d.size(t.accounts), process: t.newest()}
	syncsh, err := t.startRecordsNode(d, syncsh1, purpose, 0)
	return []*recordsServer{syncsh, redis}, err
}

func (t *testbed) startRecordsNode(d *dataset, s system, purpose string, quota int64) (*recordsServer, error) {
	node, addr, err := t.startSyncsh(purpose, d.object, 1, "fsync")
	if err != nil {
		return nil, err
	}
	store := &syncshRecords{t: t, object: d.object, c: node, addr: addr, dir: t.path(nodeName(purpose, 0, 1))}
	server := &recordsServer{recordStore: store, system: s, records: d.size(t.accounts), process: t.newest()}
	return server, node.SetSetting(t.ctx, "state_bytes", float64(quota))
}

// startPacked starts a node that must pack the records that another one holds, and fills it.
func (t *testbed) startPacked(d *dataset, unpacked *recordsServer) (*recordsServer, error) {
	status, err := unpacked.recordStore.(*syncshRecords).c.Status(t.ctx)
	if err != nil {
		return nil, err
	}
	packed, err := t.startRecordsNode(d, packedSyncsh, d.object+"-packed", status.State.Bytes*5/4)
	if err != nil {
		return nil, err
	}
	return packed, t.fill(packed)
}

// measureDataset fills two syncsh nodes and Redis with records, updates them, and restarts the
// servers in turns.
func (t *testbed) measureDataset(d *dataset) (map[system]recordsResult, error) {
	servers, err := t.startRecords(d, d.object)
	if err != nil {
		return nil, err
	}
	for _, s := range servers {
		if err := t.fill(s); err != nil {
			return nil, fmt.Errorf("%s: %w", s.system, err)
		}
	}
	packed, err := t.startPacked(d, servers[0])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", packedSyncsh, err)
	}
	servers = append(servers, packed)
	steps := []func(*recordsServer) error{t.update, t.settle}
	for range t.rounds {
		steps = append(steps, t.restart)
	}
	if d == datasets[0] {
		steps = append(steps, t.restartWithLog)
	}
	for _, step := range append(steps, t.checkAndStop) {
		for _, s := range servers {
			if err := step(s); err != nil {
				return nil, fmt.Errorf("%s: %w", s.system, err)
			}
		}
	}
	results := map[system]recordsResult{}
	for _, s := range servers {
		results[s.system] = s.result
	}
	return results, nil
}

func (t *testbed) fill(s *recordsServer) (err error) {
	for i := 0; i < s.records; i += batchSize {
		if err := s.add(t.ctx, i, min(i+batchSize, s.records)); err != nil {
			return err
		}
	}
	s.result.inserting, err = residentMiB(s.process.Process.Pid, "VmHWM")
	return err
}

// update makes as many updates as there are accounts, each in a request of its own.
func (t *testbed) update(s *recordsServer) (err error) {
	if err := resetPeakMemory(s.process.Process.Pid); err != nil {
		return err
	}
	cpuBefore, err := cpuTime(s.process.Process.Pid)
	if err != nil {
		return err
	}
	if err := t.scatterUpdates(s, t.accounts); err != nil {
		return err
	}
	cpuAfter, err := cpuTime(s.process.Process.Pid)
	if err != nil {
		return err
	}
	s.result.updateCPU = 1e6 * (cpuAfter - cpuBefore) / float64(t.accounts)
	s.updated = time.Now()
	s.result.updating, err = residentMiB(s.process.Process.Pid, "VmHWM")
	return err
}

// scatterUpdates makes the next n updates.
func (t *testbed) scatterUpdates(s *recordsServer, n int) error {
	var workers sync.WaitGroup
	errs := make([]error, updatesInFlight)
	for w := range errs {
		workers.Go(func() {
			for i := w; i < n && errs[w] == nil; i += updatesInFlight {
				errs[w] = s.increment(t.ctx, int(int64(s.updates+i)*updateStride%int64(s.records)))
			}
		})
	}
	workers.Wait()
	s.updates += n
	return cmp.Or(errs...)
}

// settle measures a server that has been left alone since its updates, and then prepares it for
// the restarts.
func (t *testbed) settle(s *recordsServer) (err error) {
	select {
	case <-t.ctx.Done():
		return t.ctx.Err()
	case <-time.After(time.Until(s.updated.Add(t.rest))):
	}
	if s.result.atRest, err = residentMiB(s.process.Process.Pid, "VmRSS"); err != nil {
		return err
	}
	return s.snapshot(t.ctx)
}

// checkAndStop checks that every record and update has survived.
func (t *testbed) checkAndStop(s *recordsServer) error {
	defer kill(s.process)
	defer s.close()
	var got int64
	for i := 0; i < s.records; i += batchSize {
		sum, err := s.sum(t.ctx, i, min(i+batchSize, s.records))
		if err != nil {
			return err
		}
		got += sum
	}
	if n := int64(s.records); got != n*baseCents+n*(n-1)/2+int64(s.updates) {
		return fmt.Errorf("%d records add up to %d after %d updates", n, got, s.updates)
	}
	return nil
}

type syncshRecords struct {
	t       *testbed
	object  string
	c       *client.Client
	addr    string
	dir     string // its data directory
	backups int    // taken so far
}

func (s *syncshRecords) add(ctx context.Context, first, end int) error {
	_, err := s.c.Call(ctx, s.object, "add", first, end)
	return err
}

func (s *syncshRecords) increment(ctx context.Context, i int) error {
	_, err := s.c.Call(ctx, s.object, "increment", i)
	return err
}

func (s *syncshRecords) sum(ctx context.Context, first, end int) (int64, error) {
	return integer(s.c.Query(ctx, s.object, "sum", first, end))
}

func (s *syncshRecords) snapshot(ctx context.Context) error {
	_, err := s.c.Snapshot(ctx)
	return err
}

func (s *syncshRecords) reconnect(ctx context.Context) (err error) {
	if err := syncshReady(ctx, s.addr); err != nil {
		return err
	}
	s.c, err = s.t.dialSyncsh(s.addr)
	return err
}

func (s *syncshRecords) another(ctx context.Context) (recordStore, error) {
	other := *s
	err := other.reconnect(ctx)
	return &other, err
}

func (s *syncshRecords) close() { s.c.Close() }

var redisSaving = regexp.MustCompile(`(aof_rewrite_in_progress|aof_rewrite_scheduled|rdb_bgsave_in_progress):1`)

type redisRecords struct {
	data *dataset
	c    rueidis.Client
	addr string
}

func (s *redisRecords) add(ctx context.Context, first, end int) error {
	return redisBank{s.c}.eval(ctx, s.data.add, nil, first, end).Error()
}

func (s *redisRecords) increment(ctx context.Context, i int) error {
	return redisBank{s.c}.eval(ctx, s.data.increment, nil, i, i+1).Error()
}

func (s *redisRecords) sum(ctx context.Context, first, end int) (int64, error) {
	return redisBank{s.c}.eval(ctx, s.data.sum, nil, first, end).AsInt64()
}

// snapshot rewrites the append-only file, which leaves an RDB snapshot and an empty log.
func (s *redisRecords) snapshot(ctx context.Context) error {
	return s.inBackground(ctx, s.c.B().Bgrewriteaof().Build())
}

// inBackground runs a command for which Redis starts a child process, and waits for its end.
func (s *redisRecords) inBackground(ctx context.Context, command rueidis.Completed) error {
	if err := s.awaitChild(ctx); err != nil { // a rewrite that Redis started itself lacks the latest records
		return err
	}
	if err := s.c.Do(ctx, command).Error(); err != nil {
		return err
	}
	return s.awaitChild(ctx)
}

func (s *redisRecords) awaitChild(ctx context.Context) error {
	for {
		if saving, err := s.snapshotting(ctx); err != nil || !saving {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (s *redisRecords) reconnect(ctx context.Context) (err error) {
	if s.c, err = dialRedis(s.addr); err != nil {
		return err
	}
	if err = s.c.Do(ctx, s.c.B().Dbsize().Build()).Error(); err != nil {
		s.close()
	}
	return err
}

func (s *redisRecords) another(ctx context.Context) (recordStore, error) {
	other := *s
	err := other.reconnect(ctx)
	return &other, err
}

func (s *redisRecords) close() { s.c.Close() }
