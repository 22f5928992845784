package node

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

func TestAuditNamesTargetAndOutcome(t *testing.T) {
	t.Parallel()
	ctx, addr, file := context.Background(), memnet.Addrs(t, 1)[0], keyFile(t, "", secure.NewKey())
	var log bytes.Buffer
	n := startNode(t, Config{Name: "n1", Addr: addr, KeyFile: file, Expect: 1, Logger: slog.New(slog.NewJSONHandler(&log, nil))})
	defer n.Kill()
	await(t, n)
	admin, err := dialWith(t, client.Config{Addrs: []string{addr}, KeyFile: file})
	mustSucceed(t, err)
	defer admin.Close()
	deploy(t, admin)
	secret, err := admin.AddUser(ctx, "anna", "read", "call:counter")
	mustSucceed(t, err)
	anna, err := dialWith(t, client.Config{Addrs: []string{addr}, User: "anna", Secret: secret})
	mustSucceed(t, err)
	defer anna.Close()
	long := strings.Repeat("x", 1000)
	_, _ = anna.Exec(ctx, wire.OpPropose, 0, command.AppendDrop(nil, 0, 0, "counter"))
	_, _ = admin.Exec(ctx, wire.OpPropose, 0, command.AppendCreate(nil, 0, 0, "visits", "counter"))
	_, _ = admin.Exec(ctx, wire.OpPropose, 0, command.AppendDrop(nil, 0, 0, "nothing"))
	_, _ = admin.Exec(ctx, wire.OpPropose, 0, command.AppendDrop(nil, 0, 0, long))
	_, _ = admin.Exec(ctx, wire.OpPropose, 0, command.AppendSetting(nil, 0, 0, "typo", 5e6))
	_, _ = admin.Exec(ctx, wire.OpMember, 0, wire.AppendMemberChange(nil, nil, []raft.ID{n.id}))
	_, _ = admin.DiscardTimers(ctx, client.AllTimers)
	mustSucceed(t, admin.RemoveUser(ctx, "anna"))
	n.Kill()

	var got []string
	for line := range bytes.Lines(log.Bytes()) {
		var l struct{ What, User, Target, Outcome string }
		mustSucceed(t, json.Unmarshal(line, &l))
		if l.Outcome != "" {
			got = append(got, strings.Join([]string{l.What, l.User, l.Target, l.Outcome}, "|"))
		}
	}
	want := []string{
		"deploy||counter.lua|ok",
		"user||set anna: read call:counter|ok",
		"drop|anna|counter|denied",
		"create||visits as counter|ok",
		"drop||nothing|not_found",
		"drop||" + long[:auditTextMax] + "...|not_found",
		"setting||typo=5000000|bad_argument",
		"member||remove n1 (" + n.id.String() + ")|bad_argument",
		"timers||discard all|ok",
		"user||remove anna|ok",
	}
	if !slices.Equal(got, want) {
		t.Errorf("audit lines:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// A burst of successful administration is logged in full.
func TestAuditOfABurst(t *testing.T) {
	t.Parallel()
	addr := memnet.Addrs(t, 1)[0]
	var log logLines
	n := startNode(t, Config{Name: "n1", Addr: addr, Expect: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	defer n.Kill()
	await(t, n)
	admin := dial(t, n)
	defer admin.Close()
	for range linesMax + 5 {
		mustSucceed(t, admin.SetSetting(t.Context(), "autopilot", 0))
	}
	if got := strings.Count(log.String(), "node=n1 what=setting"); got != linesMax+5 {
		t.Errorf("%d lines in\n%s", got, log.String())
	}
}
