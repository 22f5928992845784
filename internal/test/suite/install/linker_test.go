package install

import (
	"bytes"
	"os"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A template can call any method by its name. Once the command can execute one, as after cobra's
// SetVersionTemplate, the linker keeps every exported method, and the binary grows by a fifth.
func TestBinaryExecutesNoTemplates(t *testing.T) {
	program, err := os.ReadFile(nodetest.Binary)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(program, []byte("text/template.(*state).evalField")) {
		t.Error("the binary links text/template's interpreter; go build -ldflags=-dumpdep shows why")
	}
}
