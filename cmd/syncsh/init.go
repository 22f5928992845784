package main

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/wholefile"
)

// project holds the files that `syncsh init` writes verbatim.
//
//go:embed all:project
var project embed.FS

func newInit() *cobra.Command {
	var json bool
	cmd := &cobra.Command{
		Use:   "init [DIR]",
		Short: "Create a project with an object, tests and editor settings",
		Long: `Creates a project in DIR, or in the current directory:

  votes.lua         an example object to adapt
  votes_spec.lua    its tests, for 'syncsh test'
  .luarc.json       settings for LuaLS, the Lua language server (3.17 or later)
  types/syncsh.lua  definitions of the built-in functions, for completion and help

If any of these files exists, nothing is written.`,
		Example: "  syncsh init\n  syncsh init votes && cd votes && syncsh test",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			dir := "."
			if len(args) > 0 {
				dir = args[0]
			}
			files, err := writeProject(dir)
			if err != nil {
				return usage("init: %v", err)
			}
			f := clientFlags{json: json}
			return f.print(map[string]any{"files": files}, "wrote %s\ntry: syncsh test %s, then syncsh dev %[2]s", strings.Join(files, ", "), dir)
		},
	}
	cmd.Flags().BoolVar(&json, "json", false, "print JSON")
	return cmd
}

// writeProject writes all files of the project or none, and returns their names.
func writeProject(dir string) (files []string, err error) {
	contents := map[string][]byte{}
	err = fs.WalkDir(project, "project", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		file := filepath.Join(dir, filepath.FromSlash(strings.TrimPrefix(path, "project/")))
		if _, err := os.Lstat(file); err == nil {
			return fmt.Errorf("%s already exists; choose another directory", file)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		files = append(files, file)
		contents[file], err = project.ReadFile(path)
		return err
	})
	if err != nil {
		return nil, err
	}
	for i, file := range files {
		if err := writeNew(file, contents[file]); err != nil {
			for _, done := range slices.Backward(files[:i]) {
				err = errors.Join(err, os.Remove(done))
			}
			return nil, err
		}
	}
	return files, nil
}

// writeNew creates a file that must not already exist, and its directory.
func writeNew(file string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return wholefile.Create(file, content, 0o644)
}
