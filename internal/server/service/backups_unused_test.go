package service

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/node"
)

// A node without an address can't join a cluster, so it fails instead of waiting. One in memory is meant to start empty.
func TestLoneNodeRefusesAUsedDestination(t *testing.T) {
	used := backup.Dir(t.TempDir())
	name := backup.Name{Time: time.Now(), Cluster: strings.Repeat("a", 32), Index: 7}
	if err := os.WriteFile(used.Location(name.String()), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, data := range []string{t.TempDir(), ""} {
		var cfg Config
		cfg.Single = true
		cfg.Data = data
		cfg.Backups = backup.Config{Store: used, Every: time.Hour, Keep: backup.Keep{Newest: 1}}
		s, err := Start(t.Context(), cfg)
		if err == nil {
			s.Shutdown(t.Context())
		}
		refused := errors.Is(err, node.ErrConfig) && strings.Contains(err.Error(), "syncsh restore")
		if refused != (data != "") || (err != nil && !refused) {
			t.Errorf("with the data directory %q: %v", data, err)
		}
	}
}

// A cluster with a key would lock out its applications after the printed restore, so the advice offers --users.
func TestAdviceOffersTheLogins(t *testing.T) {
	used := backup.Dir(t.TempDir())
	name := backup.Name{Time: time.Now(), Cluster: strings.Repeat("a", 32), Index: 7}
	if err := os.WriteFile(used.Location(name.String()), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, keyFile := range []string{"", "cluster.key"} {
		for _, observer := range []bool{false, true} {
			var cfg Config
			cfg.KeyFile = keyFile
			cfg.Observer = observer
			cfg.Backups.Store = used
			if err := cfg.checkUnused(t.Context(), ""); err == nil || strings.Contains(err.Error(), "--users") != (keyFile != "") {
				t.Errorf("with the key file %q, and observer=%t: %v", keyFile, observer, err)
			}
		}
	}
}
