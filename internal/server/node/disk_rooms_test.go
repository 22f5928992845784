package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// Only a node with a data directory accepts a quota above the default. It knows that from its first request on.
func TestRaisedQuotaNeedsADataDirectory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for data, refusal := range map[string]string{"": "at most 4194304 bytes, because a voter has no data directory", t.TempDir(): ""} {
			cl := dial(t, startNode(t, Config{Name: "n1", Single: true, Data: data, Memory: spillMemory}))
			err := cl.SetSetting(t.Context(), "state_bytes", 8*spillRoom)
			if (err == nil) != (refusal == "") || (err != nil && !strings.Contains(err.Error(), refusal)) {
				t.Errorf("with the data directory %q: got %v, want %q", data, err, refusal)
			}
		}
	})
}

// A quota that the voters no longer hold raises an alarm and logs an error. Accepting the lower quota ends that.
func TestLoweredQuotaRaisesAnAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log logLines
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		n := startNode(t, cfg)
		cl := deployTexts(t, n, 8)
		mustForTexts(t, cl, "add", 0, textsPerCall)
		if strings.Contains(log.String(), wire.AlarmQuotaLowered) {
			t.Fatalf("the highest quota has raised the alarm:\n%s", log.String())
		}
		cl.Close()
		stop(t, n)

		cfg.Memory /= 2
		cl = dial(t, startNode(t, cfg))
		awaitAlarm(t, cl, wire.AlarmQuotaLowered, true)
		if want := `level=ERROR msg=alarm node=n1 kind=quota_lowered text="state_bytes is 33554432, but the quota is only`; !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, log.String())
		}
		status, err := cl.Status(t.Context())
		mustSucceed(t, err)
		mustSucceed(t, cl.SetSetting(t.Context(), "state_bytes", float64(status.State.Quota)))
		awaitAlarm(t, cl, wire.AlarmQuotaLowered, false)
	})
}

// A live query may read more cold data than a call may, because it asks the heap.
func TestLiveQueryReadsColdData(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, Heap: new(fakeHeap)})
		cl := deployTexts(t, n, 8)
		mustSucceed(t, cl.SetSetting(t.Context(), "call_bytes", 1<<20))
		deployNamed(t, cl, "sum.lua", `local S = object "sum"
function S.query:bytes() local n = 0 for _, text in pairs(texts.rows) do n = n + #text end return n end`)
		mustForTexts(t, cl, "add", 0, 5000)
		live, err := cl.Live(t.Context(), client.LiveOptions{Object: "sum", Method: "bytes", MaxStaleness: -1})
		mustSucceed(t, err)
		defer live.Close()
		checkLiveValue(t, live, "5000000")
	})
}
