// Package packaging assembles what the release packages contain besides the binary: the clients
// for Python and TypeScript, and the licenses of the dependencies. The commands in contrib pack
// them, and tests use them unpacked.
package packaging

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/generate"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/sim/lab"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/scripts"
)

// Files holds the contents of files by their slash-separated paths.
type Files map[string]string

// Write writes the files below a directory.
func (files Files) Write(dir string) error {
	for name, content := range files {
		file := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Python returns the project of the Python package: METADATA, README.md, and the directory syncsh
// as it is installed in site-packages.
func Python(version string) (Files, error) {
	d, err := describeBuiltIns()
	if err != nil {
		return nil, err
	}
	return generate.PythonPackage(d.Objects, signature.Read(&d), version), nil
}

// NPM returns the project of the npm package. Running tsc in it completes the package.
func NPM(version string) (Files, error) {
	d, err := describeBuiltIns()
	if err != nil {
		return nil, err
	}
	files := generate.TypeScriptPackage(d.Objects, signature.Read(&d), version)
	files["package.json"] = strings.Replace(files["package.json"], `"0.0.0"`, strconv.Quote(version), 1)
	return files, nil
}

// describeBuiltIns deploys the built-in scripts to a simulated node, since only running them
// reveals their objects.
func describeBuiltIns() (command.Description, error) {
	ctx, c := context.Background(), lab.New(lab.Config{Nodes: 1}).NewClient("packaging")
	if _, err := c.Exec(ctx, wire.OpDeploy, wire.Linearizable, command.AppendDeploy(nil, 0, 0, scripts.All())); err != nil {
		return command.Description{}, fmt.Errorf("deploying the built-in objects: %w", err)
	}
	listing, err := catalog.ReadCatalog(func(q []byte) (command.Result, error) { return c.Exec(ctx, wire.OpQuery, wire.Linearizable, q) })
	if err != nil {
		return command.Description{}, fmt.Errorf("describing the built-in objects: %w", err)
	}
	return listing.Description, nil
}
