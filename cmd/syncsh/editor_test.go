package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/textproto"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// typedScript reads a row's field in every kind of method. The server doesn't take replicated methods and queries for
// members of the class, and inherits no catch-all field from a generic parent. So report needs a cast to call them.
const typedScript = `---@class Order
---@field price integer
---@field note? string

--- A shop.
---@class Shop: syncsh.Object<Shop>
---@field orders table<string, Order>
local Shop = object("shop", {schema = "Shop", version = 2})

function Shop:init()
  self.orders = {first = {price = 1}}
  print(self.orders["first"].price)
end

function Shop:migrate()
  for id in pairs(self.orders) do self.orders[id].price = 2 end
end

---@param id string
---@param price integer
function Shop.replicated:reprice(id, price)
  self.orders[id].price = price
  after(60, "_expire", id)
  self:_expire(id)
end

---@param id string
function Shop.replicated:_expire(id)
  self.orders[id].price = self:cost(id) - 1
end

---@param id string
---@return integer
function Shop.query:cost(id)
  return self.orders[id].price
end

---@param id string
function Shop:show(id)
  print(self.orders[id].price)
end

---@param id string
function Shop:report(id)
  ---@cast self +table
  self:show(id)
  print(self.orders[id].price, self:cost(id))
  self:reprice(id, 3)
end
`

// With a schema, the language server completes a row's fields in every kind of method, and has nothing to report.
func TestLanguageServerKnowsTheSchema(t *testing.T) {
	effort.Integration(t)
	program, err := exec.LookPath("lua-language-server")
	if err != nil {
		t.Skip("lua-language-server is not installed: conda-forge has it")
	}
	dir := t.TempDir()
	if _, err := writeProject(dir); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "typed.lua")
	if err := os.WriteFile(file, []byte(typedScript), 0o600); err != nil {
		t.Fatal(err)
	}
	if found := lint.Warnings([]command.Script{{Name: "typed.lua", Source: typedScript}}); len(found) > 0 {
		t.Errorf("syncsh itself warns: %v", found)
	}
	if out, err := exec.Command(program, "--check="+dir, "--checklevel=Hint", "--logpath="+t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}

	server := startLanguageServer(t, program, dir)
	server.send(message{"method": "textDocument/didOpen", "params": message{
		"textDocument": message{"uri": fileURI(file), "languageId": "lua", "version": 1, "text": typedScript},
	}})
	server.awaitWorkspace(file)
	for i, line := range strings.Split(typedScript, "\n") {
		before, _, found := strings.Cut(line, "].price")
		if !found {
			continue
		}
		if got := server.complete(file, i, len(before+"].")); !slices.Equal(got, []string{"note", "price"}) {
			t.Errorf("line %d: got %q after %s]., want note and price", i+1, got, before)
		}
	}
}

type message = map[string]any

// A languageServer is a process that speaks the Language Server Protocol.
type languageServer struct {
	t      *testing.T
	in     io.Writer
	out    *textproto.Reader
	lastID int
}

func fileURI(path string) string { return (&url.URL{Scheme: "file", Path: path}).String() }

func startLanguageServer(t *testing.T, program, dir string) *languageServer {
	cmd := exec.CommandContext(t.Context(), program, "--logpath="+t.TempDir())
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		cmd.Wait()
	})
	s := &languageServer{t: t, in: in, out: textproto.NewReader(bufio.NewReader(out))}
	s.request("initialize", message{"rootUri": fileURI(dir), "capabilities": message{}}, new(any))
	s.send(message{"method": "initialized", "params": message{}})
	return s
}

func (s *languageServer) send(m message) {
	m["jsonrpc"] = "2.0"
	body, err := json.Marshal(m)
	if err == nil {
		_, err = fmt.Fprintf(s.in, "Content-Length: %d\r\n\r\n%s", len(body), body)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// request decodes the response into result. It ignores the server's own messages.
func (s *languageServer) request(method string, params message, result any) {
	s.lastID++
	s.send(message{"id": s.lastID, "method": method, "params": params})
	for {
		header, err := s.out.ReadMIMEHeader()
		if err != nil {
			s.t.Fatalf("%s: %v", method, err)
		}
		length, _ := strconv.Atoi(header.Get("Content-Length"))
		body := make([]byte, length)
		var response struct {
			ID     int
			Method string
			Result json.RawMessage
		}
		if _, err = io.ReadFull(s.out.R, body); err == nil {
			err = json.Unmarshal(body, &response)
		}
		if err == nil && (response.Method != "" || response.ID != s.lastID) {
			continue
		}
		if err != nil || json.Unmarshal(response.Result, result) != nil {
			s.t.Fatalf("%s: got %s and the error %v", method, body, err)
		}
		return
	}
}

// awaitWorkspace waits until the server has read all files. Before that it completes nothing, not even a keyword.
func (s *languageServer) awaitWorkspace(file string) {
	line := slices.Index(strings.Split(typedScript, "\n"), "end")
	for len(s.complete(file, line, len("en"))) == 0 {
		time.Sleep(50 * time.Millisecond)
	}
}

// complete returns the sorted names that the server offers at a position.
func (s *languageServer) complete(file string, line, column int) (names []string) {
	var result struct{ Items []struct{ Label string } }
	s.request("textDocument/completion", message{
		"textDocument": message{"uri": fileURI(file)}, "position": message{"line": line, "character": column},
	}, &result)
	for _, item := range result.Items {
		names = append(names, strings.TrimSuffix(item.Label, "?"))
	}
	return slices.Sorted(slices.Values(names))
}
