package e2e

import (
	"bytes"
	"os"
	"testing"
)

// A template can call any method by its name. Once the command can execute one, as after cobra's
// SetVersionTemplate, the linker keeps every exported method, and the binary grows by a fifth.
func TestBinaryExecutesNoTemplates(t *testing.T) {
	program, err := os.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(program, []byte("text/template.(*state).evalField")) {
		t.Error("the binary links text/template's interpreter; go build -ldflags=-dumpdep shows why")
	}
}
