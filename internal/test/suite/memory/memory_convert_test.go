//go:build linux

package memory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// convertedAccounts adds 1 to each account, so the converted table is as large as the old one.
var convertedAccounts = []client.Script{{Name: "accounts.lua", Source: strings.Replace(nodetest.AccountsScript, `object "accounts"`,
	`object("accounts", {version = 2, convert = {rows = {[2] = function(row) row.cents = row.cents + 1 return row end}}})`, 1)}}

// runConversionPhase runs a conversion on a node of its own. Afterwards no update may be lost, even in a restart. convert
// returns the number of rows that it has converted.
func runConversionPhase(t *testing.T, convert func(*packedStress) int) {
	s, node, _ := newPackedStress(t)
	defer s.stop(node)
	converted := convert(s)
	t.Logf("%d of %d rows were converted beside %d updates, with a peak of %d MiB", converted, s.rows, s.credits, node.PeakMiB(t))
	node.Kill()
	node.MustStart(t)
	if got, want := s.sumOfCents(), 5000*s.rows+s.credits+converted; got != want {
		t.Errorf("the accounts have %d cents, want %d", got, want)
	}
}

// convertLargestTable converts a table whose two copies take nearly all of the 15/16 of the quota that they may. The node
// writes a snapshot of both meanwhile.
func (s *packedStress) convertLargestTable() int {
	s.fillTo(45)
	deployed := make(chan error, 1)
	s.whileUpdating(func() {
		go func() {
			_, _, err := s.cl.Deploy(s.ctx, convertedAccounts)
			deployed <- err
		}()
		s.Await("half of the conversion", func() bool {
			status := s.Status()
			return len(deployed) > 0 || (status != nil && len(status.State.Builds) > 0 && status.State.Builds[0].Percent >= 50)
		})
		s.Syncsh("snapshot")
		nodetest.NoError(s.T, <-deployed)
	})
	return s.rows
}

// convertOversizedTable tries a table of more than half the quota. The deploy must fail, and return its room to the calls.
func (s *packedStress) convertOversizedTable() int {
	s.fillTo(55)
	s.whileUpdating(func() {
		if _, _, err := s.cl.Deploy(s.ctx, convertedAccounts); !strings.Contains(fmt.Sprint(err), "must fit beside the present ones") {
			s.T.Fatalf("the deploy ends with %v, want a refusal for the quota", err)
		}
	})
	s.fillTo(95)
	return 0
}

// sumOfCents reads the accounts in parts, because of the record limit.
func (s *packedStress) sumOfCents() (sum int) {
	const part = 20_000
	for from := 1; from <= s.rows; from += part {
		var cents int
		chunk := fmt.Sprintf(`local sum = 0 for i = %d, %d do sum = sum + accounts.rows["acct" .. i].cents end return sum`, from, min(from+part-1, s.rows))
		_, err := fmt.Sscan(s.Syncsh("exec", "--read-only", chunk), &cents)
		nodetest.NoError(s.T, err)
		sum += cents
	}
	return sum
}
