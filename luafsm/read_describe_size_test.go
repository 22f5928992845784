package luafsm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// A node must lend the memory for a description that is larger than a message.
func TestLargeDescriptionBorrowsItsMemory(t *testing.T) {
	const methods, docBytes = 25, 8000
	source := `local W = object "wordy"`
	for i := range methods {
		source += fmt.Sprintf("\n--- %s\nfunction W.query:get%d() end", strings.Repeat("x", docBytes), i)
	}
	r := newRig(t)
	r.mustDeploy("wordy.lua", source)
	v := r.m.Publish()
	defer v.Release()
	catalog := command.AppendCatalogQuery(nil, command.CatalogQuery{Others: command.AllObjects})
	for _, c := range []struct {
		query              []byte
		messageBytes, free int
		want               command.Code
	}{
		{catalog, 1 << 20, 0, command.CodeOK},
		{catalog, 100_000, 1 << 20, command.CodeOK},
		{catalog, 100_000, 0, command.CodeOverloaded},
		{command.AppendDescribe(nil), 100_000, 0, command.CodeOverloaded},
	} {
		v.limits.messageBytes = c.messageBytes
		q := Querier{Lend: func(n int) error {
			if n > c.free {
				return errors.New("full")
			}
			return nil
		}}
		if res, _ := command.ParseResult(q.Query(v, c.query, nil)); res.Code != c.want {
			t.Errorf("with messages of %d bytes and %d free: got %v %s, want %v", c.messageBytes, c.free, res.Code, res.Message, c.want)
		}
	}
}

// Declared instances cost a catalog no more than created ones do. It has only as many as were requested, and
// their methods once, even for a user who doesn't see the prototype.
func TestCatalogOfDeclaredInstances(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("wordy.lua", "local W = object 'wordy'\n--- Gets it.\nfunction W.query:get() end")
	r.mustDeploy("tenants.lua", `for i = 100, 399 do object("t" .. i, "wordy") end`)
	r.cmd(command.AppendCreate(nil, 0, 0, "created", "wordy"))
	v := r.m.Publish()
	defer v.Release()
	rights, err := access.ParseRights([]string{"call:t*"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		q       Querier
		ask     command.CatalogQuery
		objects int
		partial bool
		copies  int // of the method's comment, including that in the script
	}{
		{Querier{}, command.CatalogQuery{Others: 10, Names: []string{"t399"}}, 12, true, 2},
		{Querier{}, command.CatalogQuery{Others: 300}, 301, true, 2},
		{Querier{}, command.CatalogQuery{Others: 301}, 302, false, 2},
		{Querier{User: access.User{Name: "ann", Rights: rights}}, command.CatalogQuery{Others: command.AllObjects}, 300, false, 2},
		{Querier{}, command.CatalogQuery{Code: 2, Others: 10, Names: []string{"t399"}}, 1, false, 1},
	} {
		res, _ := command.ParseResult(c.q.Query(v, command.AppendCatalogQuery(nil, c.ask), nil))
		got, err := command.DecodeCatalogResult(res.Values)
		copies := strings.Count(string(res.Values), "Gets it.")
		if err != nil || len(got.Objects) != c.objects || got.Partial != c.partial || copies != c.copies {
			t.Errorf("%+v: got %d objects, partial %v, %d copies, %v; want %d, %v, %d", c.ask, len(got.Objects), got.Partial, copies, err, c.objects, c.partial, c.copies)
		}
		if o, ok := got.Object("t399"); !ok || o.Script != "tenants.lua" || len(o.Methods) != 1 {
			t.Errorf("%+v: got %+v, want an instance of tenants.lua with one method", c.ask, o)
		}
	}
}
