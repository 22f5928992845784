package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/secure"
)

// A node accepts connections from other hosts only if it has a cluster key or is explicitly
// configured to run without one.
func TestNonLoopbackAddressRequiresKey(t *testing.T) {
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	if err := os.WriteFile(key, []byte("# of all nodes\n"+secure.NewKey().Line()+"\n"+secure.NewKey().Line()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		addr, advertise string
		wantErr         string // text that the error must contain, or "" if the addresses are allowed
	}{
		{"127.0.0.1:7400", "", ""},
		{"127.1.2.3:7400", "", ""},
		{"[::1]:7400", "", ""},
		{"localhost:7400", "", ""},
		{"127.0.0.1:7400", "localhost:7401", ""},
		{"10.0.0.1:7400", "", "--addr 10.0.0.1:7400"},
		{"0.0.0.0:7400", "127.0.0.1:7400", "--addr 0.0.0.0:7400"},
		{"[::]:7400", "", "--addr [::]:7400"},
		{":7400", "", "--addr :7400"},
		{"n1.example:7400", "", "--addr n1.example:7400"},
		{"127.0.0.1.example:7400", "", "--addr 127.0.0.1.example:7400"},
		{"127.0.0.1:7400", "10.0.0.1:7400", "--advertise 10.0.0.1:7400"},
	} {
		conf := Config{Name: "n1", Addr: tc.addr, Advertise: tc.advertise}
		err := conf.complete()
		if (tc.wantErr == "" && err != nil) || (tc.wantErr != "" && (!errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), tc.wantErr+" is reachable from other hosts"))) {
			t.Errorf("%s, %s: %v", tc.addr, tc.advertise, err)
		}
		for _, conf := range []Config{{Insecure: true}, {KeyFile: key}} {
			conf.Name, conf.Addr, conf.Advertise = "n1", tc.addr, tc.advertise
			if err := conf.complete(); err != nil {
				t.Errorf("%s, %s, insecure %v: %v", tc.addr, tc.advertise, conf.Insecure, err)
			}
		}
	}
	data := filepath.Join(dir, "n1")
	for _, bad := range []Config{{Addr: "0.0.0.0:0"}, {Addr: "127.0.0.1:0", KeyFile: filepath.Join(dir, "absent")}, {Addr: "127.0.0.1:0", KeyFile: os.DevNull}} {
		bad.Name, bad.Data = "n1", data
		if _, err := Start(bad); !errors.Is(err, ErrConfig) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
	if _, err := os.Stat(data); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a start that was refused has written: %v", err)
	}
}
