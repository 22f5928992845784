package node

import (
	"os"
	"path/filepath"
	"testing"
)

// A member no longer needs its bootstrap state, so a corrupt file does not keep it from starting.
func TestMemberStartsWithEmptiedBootstrapFile(t *testing.T) {
	var configs []Config
	nodes, _ := startThree(t, func(_ int, cfg *Config) { configs = append(configs, *cfg) })
	nodes[1].Kill()
	if err := os.Truncate(filepath.Join(configs[1].Data, bootstrapFile), 0); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, configs[1])
	defer n.Kill()
	await(t, n)
}
