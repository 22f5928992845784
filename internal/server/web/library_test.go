package web

import (
	"os"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// The source file of a built-in object can be deployed by itself, without uploading the modules
// that it requires.
func TestPutLibrarySource(t *testing.T) {
	source, err := os.ReadFile("../../../scripts/queue.lua")
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t, node.Config{})
	s.expect(200, `/queue: new`, "PUT /v1/scripts/queue.lua", string(source))
	s.expect(200, `/values`, "POST /v1/call/queue/put", `["job"]`)
}
