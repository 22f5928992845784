package arch

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// TestTargets type-checks the syncsh binary for each platform that "make dist" builds. Type
// checking skips the function bodies of dependencies, so it takes seconds, whereas compiling would
// take minutes.
func TestTargets(t *testing.T) {
	effort.Integration(t)
	for target := range strings.FieldsSeq(findIn(t, "contrib/dist.mk", `\nALL_TARGETS := (.*)`)) {
		if target == runtime.GOOS+"_"+runtime.GOARCH {
			continue
		}
		t.Run(target, func(t *testing.T) {
			t.Parallel()
			goos, goarch, _ := strings.Cut(target, "_")
			typeCheck(t, goos, goarch)
		})
	}
}

func typeCheck(t *testing.T, goos, goarch string) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", module+"/cmd/syncsh")
	list.Env, list.Stderr = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"), t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	// go list prints each package after its dependencies, so their types have already been checked.
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
		}
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if p.ImportPath == "unsafe" {
			continue
		}
		files := make([]*ast.File, len(p.GoFiles))
		for i, name := range p.GoFiles {
			if files[i], err = parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution); err != nil {
				t.Fatal(err)
			}
		}
		conf := types.Config{
			IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, module),
			Sizes:            types.SizesFor("gc", goarch),
			Error:            func(err error) { t.Error(err) },
			Importer: importerFunc(func(path string) (*types.Package, error) {
				if vendored, ok := p.ImportMap[path]; ok {
					path = vendored
				}
				return checked[path], nil
			}),
		}
		checked[p.ImportPath], _ = conf.Check(p.ImportPath, fset, files, nil) // errors are reported through conf.Error
	}
	if checked[module+"/cmd/syncsh"] == nil {
		t.Error("the binary was not checked")
	}
}
