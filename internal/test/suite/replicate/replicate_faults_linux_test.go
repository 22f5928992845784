package replicate

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	bankAccounts = 5000
	bankScript   = `---@class Bank: syncsh.Object<Bank>
---@field accounts table<integer, {cents: integer}>
---@field counts table<string, integer>
---@field receipts table<integer, {account: integer, box: integer}>
local Bank = object("bank", {schema = "Bank"})
function Bank:init()
  self.accounts, self.counts, self.receipts = {}, {moves = 0}, {}
  for i = 1, 5000 do self.accounts[i] = {cents = 100} end
end
function Bank.replicated:move(from, box, cents)
  local refund = vault:add(box, cents)
  self.accounts[from].cents = self.accounts[from].cents - cents + refund
  self.receipts[box] = refund == 0 and {account = from, box = box} or nil
  self.counts.moves = self.counts.moves + 1
  return self.counts.moves
end

---@class Vault: syncsh.Object<Vault>
---@field boxes table<integer, integer>
local Vault = object("vault", {schema = "Vault"})
function Vault:init() self.boxes = {} end
function Vault.replicated:add(box, cents)
  local sum = (self.boxes[box] or 0) + cents
  self.boxes[box] = sum % 5 ~= 0 and sum or nil
  return sum % 5 == 0 and sum or 0
end
`
	bankReading = `select (select sum(cents) from bank.accounts) + (select coalesce(sum(_value), 0) from vault.boxes),
		(select _value from bank.counts), min(log_index), max(log_index) from syncsh.replication`
	// Each box has a receipt, which goes when the box goes. No key is deferrable.
	bankKeys = `alter table bank.receipts add foreign key (account) references bank.accounts,
		add foreign key (box) references vault.boxes on delete cascade,
		add foreign key (_key) references vault.boxes on delete restrict`
)

// Random transfers move money between the tables of two objects, while nodes, the command, its standby and PostgreSQL
// are killed or frozen. Every reader must see the same total, and exactly the transfers up to the stored index.
// The copy has foreign keys. It is also edited, truncated and restored, and must become right again by itself.
// The watches are slower than the reads, so a round that doesn't wait for them lacks the latest transfers.
func TestReplicateShowsOneIndexUnderFaults(t *testing.T) {
	w := newWarehouse(t, 3)
	proxies := wiretest.Addrs(t, len(w.Nodes))
	for i, node := range w.Nodes {
		node.Args = append(node.Args, "--advertise", proxies[i])
		clienttest.StartProxy(t, proxies[i], node.Addr, uint64(i), false).Set(clienttest.DelayWatches)
	}
	w.start(bankScript)
	follow := func() *nodetest.Process {
		return w.follow("bank.receipts", "bank.accounts", "bank.counts", "vault.boxes", "-c", strings.Join(proxies, ","))
	}
	copies := []*nodetest.Process{follow(), follow()}
	w.awaitRows("select count(*) from syncsh.replication", "4")
	w.insist(bankKeys)
	dump := filepath.Join(w.Dir, "copy.sql")
	nodetest.NoError(t, w.pg.client("pg_dump", "--clean", "-n", "bank", "-n", "vault", "-n", "syncsh", "-f", dump))

	var mu sync.Mutex
	indexOfMove := map[int64]uint64{}
	var corruptions atomic.Int64 // odd while the copy may be wrong
	readings := map[string]bool{}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop := func() {
		cancel()
		running.Wait()
	}
	defer stop()
	for seed := range uint64(8) {
		running.Go(func() {
			random := rand.New(rand.NewPCG(seed, 1))
			for ctx.Err() == nil {
				index, move, err := w.call("bank", "move", 1+random.IntN(bankAccounts), random.IntN(300), 1+random.IntN(9))
				if err == nil {
					mu.Lock()
					indexOfMove[move.(int64)] = index
					mu.Unlock()
				}
			}
		})
	}
	running.Go(func() {
		for ctx.Err() == nil {
			before := corruptions.Load()
			if row, err := w.pg.query(bankReading); err == nil && before%2 == 0 && corruptions.Load() == before {
				readings[row] = true
			}
			time.Sleep(30 * time.Millisecond)
		}
	})

	random := rand.New(rand.NewPCG(1+uint64(effort.FirstSeed()), 2))
	corrupt := func(sql string) {
		corruptions.Add(1)
		w.insist(sql)
		w.awaitRows(`select (select sum(cents) from bank.accounts) + (select coalesce(sum(_value), 0) from vault.boxes),
			(select count(*) from bank.accounts), count(error) from syncsh.replication`, fmt.Sprintf("%d|%d|0", 100*bankAccounts, bankAccounts))
		corruptions.Add(1)
	}
	faults := []func(){
		func() {
			corrupt("update bank.accounts set cents = cents + 1000 where _key % 10 = 0; insert into bank.accounts values (0, 7)")
		},
		func() { corrupt("truncate bank.accounts, bank.receipts") },
		func() { // the dump is right for its own index, so readers may never see a difference
			w.Await("a restore without a deadlock", func() bool {
				return w.pg.client("psql", "-X", "-1", "-v", "ON_ERROR_STOP=1", "-f", dump) == nil
			})
		},
		func() {
			node := w.Nodes[random.IntN(3)]
			node.Kill()
			w.AwaitHealthy(2)
			node.MustStart(t)
			w.AwaitHealthy(3)
		},
		func() {
			copies[0].Kill()
			copies = append(copies[1:], follow())
		},
		func() {
			w.pg.crash()
			w.pg.start()
		},
		func() {
			frozen := []*nodetest.Process{copies[0], copies[1], &w.Nodes[random.IntN(3)].Process}[random.IntN(3)]
			frozen.Freeze()
			time.Sleep(2 * time.Second)
			frozen.Signal(syscall.SIGCONT)
		},
	}
	for range effort.Pick(1, 1, 2) {
		for _, i := range random.Perm(len(faults)) {
			faults[i]()
			for range 5 {
				w.awaitRows("select min(log_index) > "+w.pg.must("select min(log_index) from syncsh.replication")+" from syncsh.replication", "t")
			}
		}
	}
	stop()

	for row := range readings {
		var total, moves int64
		var lowest, highest uint64
		fmt.Sscanf(row, "%d|%d|%d|%d", &total, &moves, &lowest, &highest)
		next, known := indexOfMove[moves+1]
		if total != 100*bankAccounts || lowest != highest || indexOfMove[moves] > lowest || (known && next <= lowest) {
			t.Fatalf("a reader saw a total of %d after %d moves, at the indexes %d to %d; that move was at %d, and the next at %d",
				total, moves, lowest, highest, indexOfMove[moves], next)
		}
	}
	if len(readings) < 10 {
		t.Errorf("readers saw only %d states", len(readings))
	}
	w.awaitSame("select _key, cents from bank.accounts")
	w.awaitSame("select _key, _value from vault.boxes")
	w.awaitSame("select _key, account, box from bank.receipts")
	w.pg.expect("select count(*) from pg_constraint where contype = 'f'", "3")
}

// insist runs statements, and repeats them if they lose a deadlock with the command.
func (w *warehouse) insist(sql string) {
	w.T.Helper()
	w.Await(sql, func() bool {
		_, err := w.pg.query(sql)
		if err != nil && !strings.Contains(err.Error(), "deadlock") {
			w.T.Fatalf("%s: %v", sql, err)
		}
		return err == nil
	})
}
