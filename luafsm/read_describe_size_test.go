package luafsm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// For a user who doesn't see their prototype, the description of small instances is large. A node
// must lend the memory for it, and never builds one that it can't send.
func TestLargeDescriptionBorrowsItsMemory(t *testing.T) {
	const methods, docBytes, instances = 25, 8000, 500
	source := `local W = object "wordy"`
	for i := range methods {
		source += fmt.Sprintf("\n--- %s\nfunction W.query:get%d() end", strings.Repeat("x", docBytes), i)
	}
	r := newRig(t)
	r.mustDeploy("wordy.lua", source+"\n"+fmt.Sprintf(`for i = 1, %d do object(("w%%03d"):format(i), "wordy") end`, instances))
	v := r.m.Publish()
	defer v.Release()
	v.limits.messageBytes = 1 << 20
	catalog := command.AppendCatalogQuery(nil, command.CatalogQuery{Others: command.AllObjects})
	for _, c := range []struct {
		right string
		query []byte
		free  int
		want  command.Code
	}{
		{"call", catalog, 0, command.CodeOK},
		{"call:w00*", catalog, 1 << 20, command.CodeOK},
		{"call:w01*", catalog, 0, command.CodeOverloaded},
		{"call:w01*", command.AppendDescribe(nil), 0, command.CodeOverloaded},
		{"call:w0*,w1*,w2*,w3*,w4*", catalog, 1 << 30, command.CodeBudget},
	} {
		rights, err := access.ParseRights([]string{c.right})
		if err != nil {
			t.Fatal(err)
		}
		q := Querier{User: access.User{Name: "ann", Rights: rights}, Lend: func(n int) error {
			if n > c.free {
				return errors.New("full")
			}
			return nil
		}}
		if res, _ := command.ParseResult(q.Query(v, c.query, nil)); res.Code != c.want {
			t.Errorf("%s with %d bytes free: got %v %s, want %v", c.right, c.free, res.Code, res.Message, c.want)
		}
	}
}
