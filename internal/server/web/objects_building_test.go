package web

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/node"
)

// A deploy that waits for its indexes has the code of an overload, but gets no warning.
func TestWaitingDeployIsNoOverload(t *testing.T) {
	const script = `local S = object("shop", {%s})
function S:init() self.rows = {} for i = 1, 8000 do self.rows[i] = {city = i} end end`
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	s := newSite(t, node.Config{Logger: slog.New(slog.NewTextHandler(file, nil))})
	s.expect(200, "/shop", "PUT /v1/scripts/shop.lua", fmt.Sprintf(script, ""))
	s.expect(503, "/"+command.Building, "PUT /v1/scripts/shop.lua", fmt.Sprintf(script, `indexes = {rows = {by_city = {"city"}}}`))
	s.node.Overloaded("too many requests")
	logged, err := os.ReadFile(file.Name())
	if err != nil || strings.Count(string(logged), "an HTTP request was refused") != 1 {
		t.Errorf("got the error %v and this log, want a warning only about the requests:\n%s", err, logged)
	}
}
