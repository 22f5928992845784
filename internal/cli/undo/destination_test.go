package undo

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/raft"
)

// The destination ends at index 3 when it is listed, and the reader needs the entries up to 6. The node has
// those after 4 in memory, and more keep coming. Entry 4 reaches the destination late, or never.
func TestLiveArchive(t *testing.T) {
	for _, uploaded := range []bool{true, false} {
		memnet.Test(t, func(t *testing.T) {
			store := backuptest.NewMemory()
			c := backuptest.NewCluster(t, store, strings.Repeat("a", 32), time.Now())
			c.Backup()
			c.Order("anvil")
			c.Upload()
			listing, err := backuptest.List(t.Context(), store)
			if err != nil {
				t.Fatal(err)
			}
			c.Order("glue")
			if uploaded {
				time.AfterFunc(time.Second, func() { c.Upload() })
			}
			requestsAtNode := 0
			recent := func(_ context.Context, after uint64) ([]byte, error) {
				if after < 4 {
					return nil, &client.Error{Code: client.CodeNotFound}
				}
				if after == 4 {
					requestsAtNode = store.Requests()
				}
				return piece.Encode([]raft.Entry{{Index: raft.Index(after + 1), Span: 1, Kind: raft.EntryNoop}}, [16]byte{}).Bytes, nil
			}
			a := &liveArchive{Archive: listing.Only(), ctx: t.Context(), recent: recent, name: "backups", end: 6}
			var got []raft.Index
			err = a.Entries(2, func(e raft.Entry, _ bool) error {
				got = append(got, e.Index)
				return nil
			})
			switch {
			case !uploaded && (err == nil || !strings.Contains(err.Error(), "the log in backups ends at index 3")):
				t.Errorf("without entry 4: read %v, %v; want an error", got, err)
			case uploaded && (err != nil || !slices.Equal(got, []raft.Index{3, 4, 5, 6})):
				t.Errorf("read %v, %v; want the indexes 3 to 6", got, err)
			case uploaded && store.Requests() != requestsAtNode:
				t.Errorf("%d requests went to the destination while the node had the entries", store.Requests()-requestsAtNode)
			}
		})
	}
}
