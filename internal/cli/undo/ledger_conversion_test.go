package undo

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// deployLedgerThatConvertsSlowly deploys the built-in ledger, changed to convert two payments every 15 seconds.
func (s *scene) deployLedgerThatConvertsSlowly() {
	ledger, _ := scripts.Get("ledger.lua")
	slow := strings.NewReplacer("conversion_batch = 500", "conversion_batch = 2", "conversion_pause = 0.005", "conversion_pause = 15")
	s.deploy(ledger.Name, slow.Replace(ledger.Source))
}

// A payment from before the upgrade is taken back at each point of the conversion, which then ends with all the others.
func TestAmendAcrossAConversion(t *testing.T) {
	effort.Long(t)
	for batches := range 7 {
		runStories(t, []story{{fmt.Sprint("after ", batches, " more batches"), func(s *scene) {
			s.deploy("ledger.lua", s.releasedLedger("2955ab37"))
			s.exec("ledger:configure({statements = true})")
			s.openStore()
			bad := s.call("store:buy", "sword", "ann")
			s.call("store:sell", 1, 6)
			s.deployLedgerThatConvertsSlowly()
			time.Sleep(time.Second + time.Duration(batches)*15*time.Second)
			s.call("ledger:transfer", "ann", "bob", 5, "later")
			back := s.call("ledger:transfer", "shop", "ann", 900, "back")
			s.expectBlock(s.amending(bad), "refunds ledger:transfer")
			s.mustUndo(s.amending(bad, back))
			for range 2 {
				s.expectBalances(995, 999, 1006)
				s.expectStatement("ann", "later 995, ann 1000")
				time.Sleep(2 * time.Minute)
			}
			s.expect("{ledger.kept, table.size(ledger.payments), ledger.unconverted == nil}", "[10,10,true]")
		}}})
	}
}

// Another script's migration refunds the mistake, in the deploy that upgrades the ledger.
func TestRefundInTheDeployOfTheLedger(t *testing.T) {
	runStories(t, []story{{"blocks", func(s *scene) {
		s.deploy("ledger.lua", s.releasedLedger("2955ab37"))
		s.deploy("members.lua", `object "members"`)
		s.openStore()
		bad := s.call("store:buy", "sword", "ann")
		ledger, _ := scripts.Get("ledger.lua")
		const refunding = `local M = object("members", {version = 2}) function M:migrate() ledger:deposit("ann", 900, "sorry") end`
		_, _, err := s.client.Deploy(s.t.Context(), []client.Script{ledger, {Name: "members.lua", Source: refunding}})
		s.must(err)
		s.expectBlock(s.amending(bad), "refunds deploy")
	}}})
}
