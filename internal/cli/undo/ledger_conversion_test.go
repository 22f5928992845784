package undo

import (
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

// A ledger that is converting the payments of release 0.17 posts no correction until that has ended.
func TestAmendWaitsForAConversion(t *testing.T) {
	effort.Long(t)
	runStories(t, []story{{"a refund of an old payment", func(s *scene) {
		s.deploy("ledger.lua", s.releasedLedger("2955ab37"))
		s.openStore()
		s.call("store:buy", "sword", "ann")
		s.call("store:sell", 1, 6)
		s.deployLedgerThatConvertsSlowly()
		time.Sleep(time.Second)
		bad := s.call("ledger:refund", "sale/sword", 400, "wrong")
		s.expectRefusal(s.amending(bad), "still being converted")
		time.Sleep(3 * time.Minute)
		s.mustUndo(s.amending(bad))
		s.expectBalances(100, 994, 1906)
		s.expect(`{ledger.kept, ledger:payment("sale/sword").refunded == nil}`, "[12,true]")
	}}})
}

// Another script's migration refunds the mistake, in the deploy that upgrades the ledger.
func TestRefundInTheDeployOfTheLedger(t *testing.T) {
	runStories(t, []story{{"blocks", func(s *scene) {
		s.deploy("ledger.lua", s.releasedLedger(release019))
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
