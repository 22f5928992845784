//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/vmihailenco/msgpack/v5"
)

const playerIndexes = `{indexes = {rows = {by_email = {"email", unique = true}, by_team = {"team", "score"}, by_tag = {"tags[]"}}}}`

// playerServers are a syncsh node and Tarantool, which hold the rows of workloads/players.
type playerServers struct {
	*testbed
	ours, theirs *luaServer
}

// startPlayers starts both servers, without rows or indexes. Unless mib is 0, it limits their memory.
func (t *testbed) startPlayers(purpose string, mib int) (p playerServers, err error) {
	p.testbed = t
	at := t.plainSite()
	arena := 2 << 30
	if mib > 0 {
		arena = (mib << 20) * 3 / 4
		at.command = func(name string, args ...string) *exec.Cmd {
			limited := fmt.Sprintf(`ulimit -d %d && exec "$0" "$@"`, mib<<10)
			return t.command("sh", slices.Concat([]string{"-c", limited, name}, args)...)
		}
	}
	if p.theirs, err = t.startTarantool(purpose, "players/spaces.lua", strconv.Itoa(arena)); err != nil {
		return p, err
	}
	if p.ours, _, err = t.startLuaNode(at, purpose); err != nil {
		return p, err
	}
	if err := t.connectAndRun(p.both(), nil); err != nil {
		return p, err
	}
	return p, p.deploy(false)
}

func (p playerServers) both() []*luaServer { return []*luaServer{p.ours, p.theirs} }

func (p playerServers) node() *client.Client { return p.ours.conn.(syncshPipeline).c }

func (p playerServers) stop() {
	p.ours.stop()
	p.theirs.stop()
}

func (p playerServers) deploy(indexed bool) error {
	text, err := workloadFiles.ReadFile("workloads/players/players.lua")
	if err != nil {
		return err
	}
	source, _, _ := strings.Cut(string(text), "-- The rest needs the indexes.")
	if indexed {
		source = strings.Replace(string(text), "{}", playerIndexes, 1)
	}
	_, _, err = p.node().Deploy(p.ctx, []client.Script{{Name: "players.lua", Source: source}})
	return err
}

// build adds the indexes.
func (p playerServers) build() error {
	_, err := p.theirs.one(playerCall("build"))
	return cmp.Or(err, p.deploy(true))
}

// restartFromSnapshot restarts both servers, which must then agree on the result of a query.
func (p playerServers) restartFromSnapshot(query string) error {
	_, ourErr := p.node().Snapshot(p.ctx)
	_, theirErr := p.theirs.one(playerCall("snapshot"))
	if err := cmp.Or(ourErr, theirErr); err != nil {
		return err
	}
	return p.restartAndRun(p.both(), []transaction{playerQuery(query)})
}

// memory returns the resident bytes, and those that count against syncsh's quota and Tarantool's arena.
func (p playerServers) memory() (resident, counted pair, err error) {
	for i, s := range p.both() {
		mib, err := residentMiB(s.process.Process.Pid, "VmRSS")
		if err != nil {
			return resident, counted, err
		}
		resident[i] = mib * (1 << 20)
	}
	status, err := p.node().Status(p.ctx)
	if err != nil {
		return resident, counted, err
	}
	arena, err := p.theirs.one(playerQuery("counted"))
	return resident, pair{float64(status.State.Bytes), arena}, err
}

// one runs a transaction, and returns its numeric result, or 0 if it has none.
func (s *luaServer) one(tx transaction) (float64, error) {
	responses, err := runAll(s.conn, []transaction{tx}, 1)
	if err != nil {
		return 0, err
	}
	if responses[0].err != nil {
		return 0, responses[0].err
	}
	var values []float64
	if err := msgpack.Unmarshal(responses[0].values, &values); err != nil || len(values) == 0 {
		return 0, err
	}
	return values[0], nil
}

func playerCall(method string, args ...any) transaction {
	return transaction{object: "players", method: method, args: args}
}

func playerQuery(method string, args ...any) transaction {
	return transaction{object: "players", method: method, args: args, query: true}
}
