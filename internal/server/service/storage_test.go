package service

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/persist"
)

func TestStorageSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, file := range []string{"parent/n1/identity", "backups/monday.snap", "interrupted/built/identity"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	const addr, remedy = "127.0.0.1:0", "set --data to a directory, or set --durability memory"
	for name, c := range map[string]struct {
		node     node.Config
		backupTo string
		refusal  string
	}{
		"an address":             {node: node.Config{Addr: addr}, refusal: remedy},
		"fsync without data":     {node: node.Config{Durability: "fsync"}, refusal: remedy},
		"memory":                 {node: node.Config{Addr: addr, Durability: "memory"}},
		"an observer":            {node: node.Config{Addr: addr, Observer: true}},
		"no address":             {},
		"the parent of the data": {node: node.Config{Data: "parent"}, refusal: "contains the data directory"},
		"the data":               {node: node.Config{Data: "parent/n1"}},
		"an interrupted restore": {node: node.Config{Data: "interrupted"}}, // opening it has a better error
		"backups as data":        {node: node.Config{Data: "backups"}, refusal: "run 'syncsh restore'"},
		"a URL as data":          {node: node.Config{Data: "s3://b/n1"}, refusal: "not a URL"},
		"a tilde":                {node: node.Config{Data: "~/n1"}, refusal: "only a shell expands ~"},
		"backups to a host":      {backupTo: "nas:/backups", refusal: "would be a local path"},
		"backups into the data":  {node: node.Config{Data: "n2"}, backupTo: "n2/backups", refusal: "inside the data directory"},
		"backups beside it":      {node: node.Config{Data: "n2"}, backupTo: "backups"},
	} {
		cfg := Config{Config: c.node}
		cfg.Names = node.FlagNames
		if c.backupTo != "" {
			cfg.Backups.Store = backup.Dir(c.backupTo)
		}
		err := cfg.completeStorage()
		if (err == nil) != (c.refusal == "") || (err != nil && !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: got %v, want %q", name, err, c.refusal)
		}
	}
}

func TestHistoryIsOnByDefault(t *testing.T) {
	data, short := t.TempDir(), persist.History{Bytes: 1e9}
	for _, c := range []struct {
		cfg  Config
		want persist.History
	}{
		{Config{Data: data}, node.DefaultHistory},
		{Config{Data: data, History: short}, short},
		{Config{Data: data, NoHistory: true}, persist.History{}},
		{Config{}, persist.History{}},
	} {
		if err := c.cfg.completeStorage(); err != nil || c.cfg.History != c.want {
			t.Errorf("got %+v and %v, want %+v", c.cfg.History, err, c.want)
		}
	}
}
