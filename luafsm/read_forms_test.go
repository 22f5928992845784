package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/raft"
)

const formsScript = `
---@alias Cell {kind: "list", items: string[]}|{kind: "map", items: table<integer, string>}

---@class Crm
---@field orgs table<integer, {name: string, tags: string[]}>
---@field none table<integer, string>
---@field tags string[]
---@field cells table<string, Cell>
---@field free any
local Crm = object("crm", {schema = "Crm", indexes = {orgs = {by_name = {"name"}}}})
function Crm:init()
  self.orgs, self.none, self.tags, self.free = {{name = "a", tags = {}}}, {}, {}, {{}}
  self.cells = {l = {kind = "list", items = {}}, m = {kind = "map", items = {"x"}}}
end
function Crm.replicated:put(field, key, value) self[field][key] = value end
function Crm.replicated:reset() self.orgs = {{name = "b", tags = {}}} end
function Crm.query:json() return json.encode(self.orgs) end
---@return integer
---@return table<integer, Cell>
function Crm.query:cell() return 1, {self.cells.l} end
---@return string[] ...
function Crm.replicated:lists() return {}, {} end
function Crm.replicated:unannotated() return {} end
`

func exactJSON(t *testing.T, value []byte) string {
	t.Helper()
	text, err := jsonvalue.AppendExact(nil, value)
	if err != nil {
		t.Fatalf("% x: %v", value, err)
	}
	return string(text)
}

// readInPages reads a value with Page queries that have room for only one scalar.
func (r *rig) readInPages(b []byte, object string, path command.Path) []byte {
	r.t.Helper()
	q := command.PageQuery{Object: object, Path: path, Entries: command.AllEntries, Bytes: 1}
	for first := true; ; first = false {
		page, err := command.DecodePage(r.query(command.AppendPageQuery(nil, q)).Values)
		if err != nil {
			r.t.Fatal(err)
		}
		if first {
			b = page.AppendTableHead(b)
		}
		for _, e := range page.Entries {
			if !page.Array {
				b = append(b, e.Key...)
			}
			b = append(b, e.Value...)
			if e.Value == nil {
				b = r.readInPages(b, object, path.With(e.Key))
			}
			q.Key = e.Key
		}
		if !page.More {
			return b
		}
	}
}

func TestSchemaShapesReads(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("crm.lua", formsScript)
	r.mustApply(command.AppendCreate(nil, 0, 0, "second", "crm"))
	const orgs = `{"$map":[[1,{"name":"a","tags":[]}]]}`
	const cells = `{"l":{"items":[],"kind":"list"},"m":{"items":{"$map":[[1,"x"]]},"kind":"map"}}`
	for _, test := range []struct {
		path []any
		want string
	}{
		{nil, `{"cells":` + cells + `,"free":[{}],"none":{"$map":[]},"orgs":` + orgs + `,"tags":[]}`},
		{[]any{"orgs"}, orgs},
		{[]any{"orgs", 1, "tags"}, `[]`},
		{[]any{"none"}, `{"$map":[]}`},
		{[]any{"cells", "m", "items"}, `{"$map":[[1,"x"]]}`},
		{[]any{"free", 1}, `{}`},
	} {
		keys := codec.NewReader(args(test.path...))
		path := command.Path(codec.List(&keys, (*codec.Reader).Raw))
		for _, object := range []string{"crm", "second"} {
			what := fmt.Sprint(object, test.path)
			r.expect("Get of "+what, exactJSON(t, r.query(command.AppendGet(nil, object, args(test.path...))).Values), "["+test.want+"]")
			r.expect("pages of "+what, exactJSON(t, r.readInPages(nil, object, path)), test.want)
		}
	}
	rows := r.query(command.AppendSelect(nil, command.SelectQuery{Object: "crm", Index: "by_name", Method: command.SelectRange}))
	r.expect("a range of an index", exactJSON(t, rows.Values), `[[1,{"name":"a","tags":[]}],false]`)
	r.expect("a method's own view", show(r.query(command.AppendQuery(nil, "crm", "json", nil))), `[{"name":"a","tags":{}}]`)
	r.expect("a key that no table can have", show(r.query(command.AppendGet(nil, "crm", args("orgs", nil)))), "nil")
}

// shapedChanges formats the changes made by the last entry, with their forms.
func (r *watchRig) shapedChanges(t *testing.T) string {
	var lines []string
	for _, c := range r.m.Changes() {
		value := "gone"
		if c.Value != nil {
			value = exactJSON(t, c.Value)
		}
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s%s=%s %s", r.names[c.Watch], exactJSON(t, c.Path), value, c.Form)))
	}
	return strings.Join(lines, "; ")
}

func TestSchemaShapesChanges(t *testing.T) {
	r := newWatchRig(t)
	r.mustDeploy("crm.lua", formsScript)
	r.watchPath("crm")
	r.watchPath("crm.orgs.1.tags")
	r.call("crm", "put", "none", 1, "x")
	r.expect("a key of a map", r.shapedChanges(t), `crm["none",1]="x" map`)
	r.call("crm", "put", "tags", 1, "x")
	r.expect("an item", r.shapedChanges(t), `crm["tags",1]="x"`)
	r.call("crm", "put", "tags", 1, nil)
	r.expect("the last item", r.shapedChanges(t), `crm["tags",1]=gone list`)
	r.call("crm", "put", "free", 1, nil)
	r.expect("no declaration", r.shapedChanges(t), `crm["free",1]=gone`)
	r.call("crm", "reset")
	r.expect("a whole table", r.shapedChanges(t), `crm["orgs"]={"$map":[[1,{"name":"b","tags":[]}]]}; crm.orgs.1.tags[]=[]`)
}

// A deploy reports a watched table anew if it may have changed its forms, and in place of its own changes.
func TestDeployReshapesWatchedTables(t *testing.T) {
	r := newWatchRig(t)
	deploy := func(fields, options, migration string) {
		r.mustDeploy("s.lua", fmt.Sprintf("---@class S\n%s\nlocal S = object('s', {%s})\n"+
			"function S:init() self.a, self.b, self.n = {'x'}, {}, 1 end\nfunction S:migrate() %s end", fields, options, migration))
	}
	const rest = "\n---@field b string[]\n---@field n integer"
	deploy("", "", "")
	for _, path := range []string{"s.a", "s.b", "s.n"} {
		r.watchPath(path)
	}
	deploy("---@field a string[]"+rest, "schema = 'S'", "")
	r.expect("a first schema", r.shapedChanges(t), `s.a[]=["x"]; s.b[]=[]`)
	deploy("---@field a (string|integer)[]\n---@field c? string"+rest, "schema = 'S'", "")
	r.expect("the same forms", r.shapedChanges(t), "")
	deploy("---@field a table<integer, string>"+rest, "schema = 'S', version = 2", "self.a[2], self.n = 'y', 2")
	r.expect("another form", r.shapedChanges(t), `s.a[]={"$map":[[1,"x"],[2,"y"]]}; s.n[]=2`)
	deploy("", "version = 2", "")
	r.expect("no schema any more", r.shapedChanges(t), `s.a[]=["x","y"]; s.b[]={}`)
}

// Results get their declared forms on the way to the client, so a retry gets them too, and the state stays the same.
func TestReturnShapesResults(t *testing.T) {
	for _, options := range []string{"", "strict = false, "} {
		r, twin := newRig(t), newRig(t)
		source := strings.Replace(formsScript, `{schema =`, "{"+options+"schema =", 1)
		r.mustDeploy("crm.lua", source)
		twin.mustDeploy("crm.lua", source)
		session := r.openSession()
		twin.openSession()
		send := func(serial uint64, method string) (result string) {
			cmd := sessionCall(session, serial, 0, "crm", method)
			twin.apply(cmd)
			entry := raft.Entry{Index: r.m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: batch(r.clock, r.seed, cmd)}
			r.m.Apply(entry, &Results{Each: func(_ int, b []byte) {
				result = exactJSON(t, decodeResult(t, r.m.DeclaredResult(b)).Values)
			}})
			return result
		}
		r.expect("a call", send(1, "lists"), `[[],[]]`)
		r.expect("its retry", send(1, "lists"), `[[],[]]`)
		r.expect("no annotation", send(2, "unannotated"), `[{}]`)
		cell := r.query(command.AppendQuery(nil, "crm", "cell", nil))
		r.expect("a query", exactJSON(t, cell.Values), `[1,{"$map":[[1,{"items":[],"kind":"list"}]]}]`)
		if r.m.Digest() != twin.m.Digest() {
			t.Error("the digest differs from that of a replica that has answered no client")
		}
	}
}
