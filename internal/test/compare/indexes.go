//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
)

const (
	entriesPerPlayer = 4
	playersPerFill   = 200
)

// A pair has a figure of syncsh, and that of Tarantool.
type pair [2]float64

// An indexCall is a kind of call whose CPU time is measured.
type indexCall struct {
	title, method string
	perThousand   int // calls for a thousand accounts
}

// Each delete removes a row that an insert has added.
var (
	unindexedCalls = []indexCall{
		{"insert without indexes", "insert", 50},
		{"delete without indexes", "delete", 50},
		{"update without indexes", "score", 50},
	}
	indexedCalls = []indexCall{
		{"insert", "insert", 50},
		{"delete", "delete", 50},
		{"update of an indexed field", "score", 100},
		{"update of another field", "visit", 100},
		{"lookup, unique index", "get", 100},
		{"20 rows, compound index", "page", 30},
		{"20 rows, list index", "tagged", 30},
		{"count of a team", "count", 30},
	}
)

// players returns the number of rows, which fills whole calls, and gives each team some.
func (o options) players() int { return max(o.accounts*3/10/playersPerFill, 10) * playersPerFill }

func (r *report) addIndexFigure(title string, p pair) {
	r.indexes = append(r.indexes, compared(p[0], p[1], title))
}

// measureIndexes measures what declared indexes cost on one syncsh node, and secondary ones in Tarantool.
func (t *testbed) measureIndexes(r *report) error {
	p, err := t.startPlayers("players", 0)
	if err != nil {
		return err
	}
	defer p.stop()
	r.versions = append(r.versions, p.ours.version, p.theirs.version)
	for _, s := range p.both() {
		if err := fillPlayers(s, 1, t.players()); err != nil {
			return err
		}
	}
	plainResident, plainCounted, err := p.measurePhase(r, unindexedCalls, "size")
	if err != nil {
		return err
	}
	if err := p.measureCPU(r, "building the indexes, s", 1, p.build); err != nil {
		return err
	}
	resident, counted, err := p.measurePhase(r, indexedCalls, "entries")
	if err != nil {
		return err
	}
	perEntry := func(with, without pair) (bytes pair) {
		for i := range bytes {
			// In a small run, the noise can exceed the indexes.
			bytes[i] = max((with[i]-without[i])/float64(t.players()*entriesPerPlayer), 1)
		}
		return bytes
	}
	r.addIndexFigure("resident bytes per entry", perEntry(resident, plainResident))
	r.addIndexFigure("bytes of quota per entry", perEntry(counted, plainCounted))
	return nil
}

func fillPlayers(s *luaServer, from, to int) error {
	for first := from; first <= to; first += playersPerFill {
		if _, err := s.one(playerCall("fill", first, first+playersPerFill-1)); err != nil {
			return fmt.Errorf("%s: %w", s.version, err)
		}
	}
	return nil
}

// measurePhase measures calls, and returns the servers' memory after a restart, which the query audit checks.
func (p playerServers) measurePhase(r *report, calls []indexCall, audit string) (resident, counted pair, err error) {
	random := rand.New(rand.NewPCG(1, uint64(len(calls))))
	for _, c := range calls {
		txs := make([]transaction, max(p.accounts/1000, p.rounds)*c.perThousand)
		for i := range txs {
			txs[i] = drawPlayerCall(random, c.method, p.players(), i)
		}
		run := func() error { return p.runInTurns(txs) }
		if err := p.measureCPU(r, c.title+", µs", 1e6/float64(len(txs)), run); err != nil {
			return resident, counted, err
		}
	}
	if err := p.restartFromSnapshot(audit); err != nil {
		return resident, counted, err
	}
	return p.memory()
}

// drawPlayerCall returns the nth call of a method, for a table with the given number of rows.
func drawPlayerCall(random *rand.Rand, method string, rows, n int) transaction {
	const teams, tags, scores = 1000, 500, 100_000
	email := func(id int) string { return fmt.Sprintf("user%d@example.com", id*7919%10_000_019) }
	tag := func(from, to int) string { return fmt.Sprint("tag", from+random.IntN(to-from)) }
	existing := 1 + random.IntN(rows)
	fresh := rows + 1 + n
	team := fmt.Sprint("team", random.IntN(teams))
	score := random.IntN(scores)
	switch method {
	case "insert":
		return playerCall(method, fresh, email(fresh), team, score, tag(0, tags/2), tag(tags/2, tags))
	case "delete":
		return playerCall(method, fresh)
	case "score":
		return playerCall(method, existing, score)
	case "visit":
		return playerCall(method, existing)
	case "get":
		return playerQuery(method, email(existing))
	case "page":
		return playerQuery(method, team, score)
	case "tagged":
		return playerQuery(method, tag(0, tags))
	default:
		return playerQuery(method, team)
	}
}

// runInTurns divides transactions among the rounds, and fails unless the servers give the same results.
func (p playerServers) runInTurns(txs []transaction) (err error) {
	perRound := (len(txs) + p.rounds - 1) / p.rounds
	for round, part := range slices.Collect(slices.Chunk(txs, perRound)) {
		for _, s := range inTurns(p.both(), round) {
			if s.responses, err = runAll(s.conn, part, ordersInFlight); err != nil {
				return fmt.Errorf("%s: %w", s.version, err)
			}
		}
		if err := checkResponses(p.both(), part); err != nil {
			return err
		}
	}
	return nil
}

// measureCPU reports the seconds of CPU that the servers spend on some work, multiplied by scale.
func (p playerServers) measureCPU(r *report, title string, scale float64, work func() error) error {
	cpu, err := p.cpuDuring([]*exec.Cmd{p.ours.process, p.theirs.process}, work)
	if err != nil {
		return fmt.Errorf("%s: %w", title, err)
	}
	r.addIndexFigure(title, pair{scale * cpu[0], scale * cpu[1]})
	return nil
}

func (r *report) writeIndexes(b *strings.Builder) {
	caption := fmt.Sprintf("Declared indexes on one durable node, with %s rows of %d index entries each. Times are the server's CPU time:",
		thousands(r.players()), entriesPerPlayer)
	writeTable(b, caption, 1, []string{"indexes", "syncsh", "Tarantool", "ratio"}, r.indexes)
}
