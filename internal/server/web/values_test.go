package web

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

const echoScript = `local E = object "e"
function E.query:any(v) return v end
---@alias Name string
---@param s Name
---@param o? string
function E.query:text(s, o) return s, o end
---@param n integer
function E.query:whole(n) return n end
---@param t table<integer, string[]>
---@return table<integer, string[]>
function E.query:keyed(t) return t end
---@return {free: string[]}|{taken: table<integer, string>}
function E.query:either(v) return v end
function E.query:raise(v) error(v) end`

// The test sends consecutive 17-digit integers. Those that a float64 represents exactly are
// returned unchanged, and the others are rejected.
func TestLargeIntegers(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/report`, "PUT /v1/scripts/e.lua", echoScript)
	const first, n = 76561198000000000, 1000
	var calls strings.Builder
	for i := range n {
		fmt.Fprintf(&calls, "[\"e\",\"any\",%d]\n", first+i)
	}
	_, text := s.ask("POST /v1/calls", calls.String())
	lines := strings.Split(text, "\n")
	for i := range n {
		want := "write it as text"
		if i%16 == 0 {
			want = fmt.Sprintf(`{"values":[%d]`, first+i)
		}
		if !strings.Contains(lines[i], want) {
			t.Fatalf("%d: got %s, want %s", first+i, lines[i], want)
		}
	}
	// An integer that a Lua number can't hold is refused, however the timeout is spelt.
	for _, timeout := range []string{"3s", "3000ms"} {
		s.expect(200, `/can't hold`, "POST /v1/calls?timeout="+timeout, `["e","any",1152921504606847000]`)
	}
}

func TestPathArgumentsFollowAnnotations(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/report`, "PUT /v1/scripts/e.lua", echoScript)
	for path, want := range map[string]string{
		"any/12345":             `[12345]`,
		"any/76561198000000020": `["76561198000000020"]`,
		"text/12345/1.10":       `["12345","1.10"]`,
		"text/null/null":        `["null",null]`,
		"text/%2212%22/true":    `["12","true"]`,
		"whole/12345":           `[12345]`,
	} {
		if _, got := s.ask("GET /v1/call/e/"+path, ""); !strings.HasPrefix(got, `{"values":`+want) {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
	s.expect(400, `/can't hold`, "GET /v1/call/e/whole/76561198000000020", "")
}

func TestExactForm(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/report`, "PUT /v1/scripts/e.lua", echoScript)
	for _, c := range []struct{ method, arg, plain, exact string }{
		{"any", `{"a":{"$map":[[1001,3]]}}`, `[{"a":{"1001":3}}]`, `[{"a":{"$map":[[1001,3]]}}]`},
		{"any", `[1,null,3]`, `[{"1":1,"3":3}]`, `argument 1: [1]: a Lua table can't hold null`},
		{"any", `{"a":null}`, `[{}]`, `can't hold null`},
		{"any", `{"$bytes":"YQ=="}`, `["a"]`, `would come back as a string`},
		{"any", `{"$map":[]}`, `[{}]`, `would come back as an object`},
		{"keyed", `{"$map":[]}`, `[{}]`, `[{"$map":[]}]`},
		{"keyed", `{"$map":[[1,[]]]}`, `[{"1":[]}]`, `[{"$map":[[1,[]]]}]`},
		{"either", `{"taken":["ann"]}`, `[{"taken":{"1":"ann"}}]`, `[{"taken":{"$map":[[1,"ann"]]}}]`},
		{"raise", `{"$map":[[7,1]]}`, `"value":{"7":1}`, `"value":{"$map":[[7,1]]}`},
	} {
		what, body := "POST /v1/call/e/"+c.method, "["+c.arg+"]"
		if _, got := s.ask(what, body); !strings.Contains(got, c.plain) {
			t.Errorf("%s plain: got %s, want %s", c.arg, got, c.plain)
		}
		if _, got := s.ask(what, body, "Prefer: wait=1, values=exact"); !strings.Contains(got, c.exact) {
			t.Errorf("%s exact: got %s, want %s", c.arg, got, c.exact)
		}
	}

	s.expect(200, `/values`, "POST /v1/call/kv/set", `["bag",{"$map":[[1001,3]]}]`)
	s.expect(200, `/\[{"\$map":\[\[1001,3\]\]}\]`, "GET /v1/state/kv/data/bag?values=exact", "")
	var streams []*bufio.Scanner
	// Keep two watches open at the same time, one for each JSON encoding of values, to check that
	// they don't share encoded updates.
	for _, form := range []string{"plain", "exact"} {
		answer := s.request(t.Context(), "GET /v1/watch/kv/data/bag?values="+form, "", "Prefer: heartbeat=1")
		defer answer.Body.Close()
		if got := answer.Header.Get("Preference-Applied"); got != "heartbeat=1" {
			t.Errorf("Preference-Applied: %q", got)
		}
		streams = append(streams, bufio.NewScanner(answer.Body))
	}
	s.expect(200, `/values`, "POST /v1/call/kv/set", `["bag",{"$map":[[1001,{"$map":[[7,1]]}]]}]`)
	for i, want := range []string{`{"7":1}`, `{"$map":[[7,1]]}`} {
		for streams[i].Scan() && !strings.Contains(streams[i].Text(), `"change"`) {
		}
		if got := streams[i].Text(); !strings.Contains(got, want) {
			t.Errorf("watch: got %s, want %s", got, want)
		}
	}
}

func TestBodiesAsEditorsSaveThem(t *testing.T) {
	s := newSite(t, node.Config{})
	const bom = "\xef\xbb\xbf"
	s.expect(200, `/^{"values":\[1\]`, "POST /v1/call/counter/inc", bom+"[1]\r\n")
	s.expect(200, `/^{"values":\[2\]`, "POST /v1/call/counter/inc", bom)
	line := bom + `["counter","inc"]` + "\r\n"
	s.expect(200, `/^{"values":\[3\].*\n{"values":\[4\].*$`, "POST /v1/calls", line+line)
	s.expect(200, `/report`, "POST /v1/scripts", bom+`{"a.lua":"object 'a'"}`)
	for _, body := range []string{"\xff\xfe[\x00]\x00", "\x1f\x8b\x08\x00"} { // UTF-16 and gzip
		s.expect(400, `/not UTF-8`, "POST /v1/call/counter/inc", body)
		s.expect(200, `/not UTF-8`, "POST /v1/calls", body) // each line has its own status
		s.expect(400, `/not UTF-8`, "POST /v1/scripts", body)
		s.expect(400, `/Invalid token`, "PUT /v1/scripts/a.lua", body)
	}
}

// Two scripts define the type alias Zip differently. The server must convert an argument in the URL
// path according to the alias in the script that defines the called method.
func TestPathArgumentsUseTheScriptsTypes(t *testing.T) {
	s := newSite(t, node.Config{})
	for name, typ := range map[string]string{"towns": "string", "areas": "integer"} {
		s.expect(200, `/report`, "PUT /v1/scripts/"+name+".lua", "---@alias Zip "+typ+"\nlocal O = object '"+name+"'\n---@param zip Zip\nfunction O.query:echo(zip) return zip end")
	}
	for name, want := range map[string]string{"towns": `["1067"]`, "areas": `[1067]`} {
		if _, got := s.ask("GET /v1/call/"+name+"/echo/1067", ""); !strings.HasPrefix(got, `{"values":`+want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
