package undo

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// Customers pay while a wrong transfer is undone, and the leader is killed at some point of that undo. The total
// is the same in every read, and each balance ends as the sum of the acknowledged payments.
func TestAmendUnderTrafficAndALeaderKill(t *testing.T) {
	effort.Long(t)
	interrupted := 0
	for seed := range effort.EachSeed[int](t, 4, 4, 20) {
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newBusyScene(t)
			cluster.DeployBuiltins(t, s.client, "ledger")
			s.exec("ledger:configure({statements = true})")
			s.openStore()
			stop := s.keepPaying(uint64(seed))
			time.Sleep(50 * time.Millisecond)
			o := s.amending(s.call("ledger:transfer", "ann", "shop", 300, "wrong"))
			o.Rerun = []string{"ledger:transfer"} // the shop's payments to Ann are no refunds
			time.Sleep(50 * time.Millisecond)

			leader := s.Leader()
			o.FS = s.Configs[(leader+1)%3].FS
			delay := time.Duration(rand.New(rand.NewPCG(uint64(seed), 3)).IntN(20)) * time.Millisecond
			killed := make(chan struct{})
			o.Out = afterPlan(sync.OnceFunc(func() {
				time.AfterFunc(delay, func() {
					close(killed)
					s.Nodes[leader].Kill()
				})
			}))
			if _, err := s.undo(o); err != nil {
				t.Logf("repeating the undo after: %v", err)
				time.Sleep(2 * time.Second)
				s.mustUndo(o)
			}
			select {
			case <-killed:
				t.Logf("the leader was killed %v after the plan", delay)
				interrupted++
			default:
				<-killed
			}
			time.Sleep(time.Second)
			net := stop()
			s.expectBalances(1000+net["ann"], 1000+net["bob"], 1000+net["shop"])
			s.expect(`ledger:known("wrong")`, "false")
		})
	}
	if !effort.SeedsChosen() && interrupted == 0 {
		t.Error("no seed has killed the leader before the undo ended")
	}
}

// keepPaying makes small transfers, and checks the sum of the balances after each, until the result is called.
// That returns the net effect on each account.
func (s *scene) keepPaying(seed uint64) (stop func() map[string]int) {
	c, rng := s.Dial(client.Config{Timeout: time.Minute}), rand.New(rand.NewPCG(seed, 4))
	stopped, result := make(chan struct{}), make(chan map[string]int)
	go func() {
		net := map[string]int{}
		for n := 0; ; n++ {
			select {
			case <-stopped:
				result <- net
				return
			case <-s.t.Context().Done(): // the test has failed
				return
			case <-time.After(time.Millisecond):
			}
			order, amount := rng.Perm(len(modelAccounts)), 1+rng.IntN(3)
			from, to := modelAccounts[order[0]], modelAccounts[order[1]]
			if _, err := c.Call(s.t.Context(), "ledger", "transfer", from, to, amount, fmt.Sprint("live", n)); err != nil {
				s.t.Errorf("a customer's payment has failed: %v", err)
			}
			net[from] -= amount
			net[to] += amount
			sum, err := c.ExecLuaReadOnly(s.t.Context(), "local a = ledger.accounts return a.ann + a.bob + a.shop")
			if err != nil || fmt.Sprint(sum) != "[3000]" {
				s.t.Errorf("the balances add up to %v (%v), expected 3000", sum, err)
			}
		}
	}()
	return func() map[string]int {
		close(stopped)
		return <-result
	}
}
