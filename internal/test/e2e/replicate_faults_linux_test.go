package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	bankAccounts = 5000
	bankScript   = `---@class Bank: syncsh.Object<Bank>
---@field accounts table<integer, {cents: integer}>
---@field counts table<string, integer>
local Bank = object("bank", {schema = "Bank"})
function Bank:init()
  self.accounts, self.counts = {}, {moves = 0}
  for i = 1, 5000 do self.accounts[i] = {cents = 100} end
end
function Bank.replicated:move(from, box, cents)
  self.accounts[from].cents = self.accounts[from].cents - cents + vault:add(box, cents)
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
)

// Random transfers move money between the tables of two objects, while nodes, the command, its standby and PostgreSQL
// are killed or frozen. Every reader must see the same total, and exactly the transfers up to the stored index.
// The watches are slower than the reads, so a round that doesn't wait for them lacks the latest transfers.
func TestReplicateShowsOneIndexUnderFaults(t *testing.T) {
	w := newWarehouse(t, 3)
	proxies := wiretest.Addrs(t, len(w.nodes))
	for i, node := range w.nodes {
		node.Args = append(node.Args, "--advertise", proxies[i])
		startProxy(t, proxies[i], node.addr, uint64(i), false).set(delayWatches)
	}
	w.start(bankScript)
	follow := func() *nodetest.Process {
		return w.follow("bank.accounts", "bank.counts", "vault.boxes", "-c", strings.Join(proxies, ","))
	}
	copies := []*nodetest.Process{follow(), follow()}
	w.awaitRows("select count(*) from syncsh.replication", "3")

	var mu sync.Mutex
	indexOfMove := map[int64]uint64{}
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
			if row, err := w.pg.query(bankReading); err == nil {
				readings[row] = true
			}
			time.Sleep(30 * time.Millisecond)
		}
	})

	random := rand.New(rand.NewPCG(1, 2))
	faults := []func(){
		func() {
			node := w.nodes[random.IntN(3)]
			node.Kill()
			w.awaitHealthy(2)
			node.start(t)
			w.awaitHealthy(3)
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
			frozen := []*nodetest.Process{copies[0], copies[1], &w.nodes[random.IntN(3)].Process}[random.IntN(3)]
			frozen.Freeze()
			time.Sleep(2 * time.Second)
			frozen.Signal(syscall.SIGCONT)
		},
	}
	for range effort.Pick(1, 2, 10) {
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
}
