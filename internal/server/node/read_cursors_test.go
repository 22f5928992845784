package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

func sourceOf(cl *client.Client) scan.Source {
	query := func(q []byte, _ bool) (command.Result, error) {
		return cl.Exec(context.Background(), client.OpQuery, client.Linearizable, q)
	}
	return scan.Source{Query: query, Post: func(q []byte) { query(q, true) }}
}

func TestCursors(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true})
		t.Cleanup(n.Kill)
		await(t, n)
		cl, other := dial(t, n), dial(t, n)
		defer cl.Close()
		defer other.Close()
		deployNamed(t, cl, "pair.lua", `local P = object "pair"
		function P:init() self.a, self.b = 0, 0 end
		function P.replicated:inc() self.a, self.b = self.a + 1, self.b + 1 end`)
		countOpen := func() int {
			n.readers.cursors.mu.Lock()
			defer n.readers.cursors.mu.Unlock()
			return len(n.readers.cursors.open)
		}
		firstPageQuery := command.PageQuery{Entries: 1, Bytes: 100}
		openCursor := func() (*scan.Cursor, command.TablePage) {
			c := sourceOf(cl).Open("pair")
			page, err := c.Page(firstPageQuery)
			if err == nil {
				_, err = cl.Call(context.Background(), "pair", "inc")
			}
			if err != nil || !page.More {
				t.Fatal(page, err)
			}
			return c, page
		}
		secondPageQuery := command.PageQuery{Key: codec.AppendString(nil, "a"), Entries: 1, Bytes: 100}

		c, _ := openCursor()
		if page, err := c.Page(secondPageQuery); err != nil || string(page.Entries[0].Value) != "\x00" {
			t.Fatalf("the second page is not of the first one's version: %v, %v", page, err)
		}
		c.Source = sourceOf(other)
		if _, err := c.Page(secondPageQuery); !errors.Is(err, scan.ErrLost) {
			t.Errorf("another connection reads the cursor: %v", err)
		}
		c.Source = sourceOf(cl)
		c.Close()
		if countOpen() != 0 {
			t.Errorf("%d cursors after Close", countOpen())
		}

		// Simulate nested loops over cursors, in which each inner loop exits early and abandons its
		// cursor. When the client has too many cursors open, the node must evict the abandoned cursors
		// and keep the outer loop's cursor, which is still in use.
		abandoned, _ := openCursor()
		outer, page := openCursor()
		it := outer.Iterate(firstPageQuery, page)
		for i := range 2 * clientCursorsMax {
			openCursor()
			if i == clientCursorsMax/2 {
				it.Next()
			} else if i == clientCursorsMax+10 {
				it.Next()
			}
		}
		if _, err := outer.Page(secondPageQuery); err != nil {
			t.Errorf("the outer loop: %v", err)
		}
		if _, err := abandoned.Page(secondPageQuery); !errors.Is(err, scan.ErrLost) || countOpen() != clientCursorsMax {
			t.Errorf("%d cursors, the oldest: %v", countOpen(), err)
		}
		cl.Close()
		for end := time.Now().Add(patience); countOpen() > 0; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%d cursors after the client has left", countOpen())
			}
		}
	})
}

// A client can read a value that is too large for one protocol message, as long as each string
// within the value fits in a message.
func TestReadLargerThanMessage(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Name: "n1", Single: true})
	t.Cleanup(n.Kill)
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "big.lua", `local B = object "big"
		function B:init()
			self.texts, self.deep, self.empty = {}, {{{}}}, {}
			for i = 1, 20 do self.texts["k" .. i] = string.rep("x", i * 200) end
			for i = 1, 5000 do self.deep[1][1][i] = i end
		end
		function B.replicated:grow() self.texts.k5 = string.rep("x", 5000) end`)
	want, _, err := sourceOf(cl).Get("big", nil)
	if err = errors.Join(err, cl.SetSetting(context.Background(), "message_bytes", 4096)); err != nil {
		t.Fatal(err)
	}
	if got, err := sourceOf(cl).Read("big", nil); err != nil || string(got) != string(want) {
		t.Errorf("%d bytes, want %d: %v", len(got), len(want), err)
	}
	cl.Call(context.Background(), "big", "grow")
	if _, err := sourceOf(cl).Read("big", nil); err == nil || !strings.Contains(err.Error(), "message_bytes") {
		t.Errorf("a string larger than a message: %v", err)
	}
}
