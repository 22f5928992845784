package main

import (
	"slices"
	"strings"
	"testing"
)

func TestMisspeltVariables(t *testing.T) {
	root := newRoot()
	for name, meant := range map[string]string{
		"SYNCSH_CONECT":  "SYNCSH_CONNECT",
		"syncsh_connect": "SYNCSH_CONNECT",
		"SYNCSH_KEYFILE": "SYNCSH_KEY_FILE",

		"SYNCSH_SERVER": "", "SYNCSH_TOKEN": "", "SYNCSH_DATA_DIR": "",
		"SYNCSH_CONNECT": "", "SYNCSH_LOG_LEVEL": "", "SYNCSH_BACKUP_TO": "", "SYNCSH_CHAOS": "", "SYNCSH_BIN": "", "SYNCSH_VERSION": "", "CONECT": "",
		// Kubernetes sets these variables for services named syncsh, syncsh-data and syncsh-backup,
		// so they must not be reported as typos.
		"SYNCSH_PORT": "", "SYNCSH_SERVICE_HOST": "", "SYNCSH_PORT_7400_TCP_ADDR": "", "SYNCSH_DATA_PORT": "", "SYNCSH_BACKUP_SERVICE_PORT_HTTP": "",
	} {
		got := strings.Join(unknownVariables(root, []string{name + "=secret"}), "\n")
		_, advice, _ := strings.Cut(got, "did you mean")
		if (got == "") != (meant == "") || !strings.Contains(advice, meant) || strings.Contains(got, "secret") {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// A node reports every unknown variable once, without its value, except those that Kubernetes adds.
func TestNodeReportsUnknownVariables(t *testing.T) {
	node, _, err := newRoot().Find([]string{"node"})
	if err != nil {
		t.Fatal(err)
	}
	got := unknownVariables(node, []string{
		"SYNCSH_CA_FILE=tls.crt",
		"SYNCSH_BACKUP_DIR=/backups", "SYNCSH_PORT=7400", "SYNCSH_KEYFILE=key",
		"SYNCSH_BACKUP_TO=/backups", "SYNCSH_CONNECT=n1:7400", "SYNCSH_UNSET=", "OTHER=1",
		// Kubernetes adds these for the services syncsh and syncsh-public.
		"SYNCSH_SERVICE_HOST=10.0.0.11", "SYNCSH_SERVICE_PORT=7400", "SYNCSH_SERVICE_PORT_GOSSIP=7400",
		"SYNCSH_PORT=tcp://10.0.0.11:7400", "SYNCSH_PORT_7400_TCP=tcp://10.0.0.11:7400", "SYNCSH_PORT_7400_TCP_PROTO=tcp",
		"SYNCSH_PORT_7400_UDP_PORT=7400", "SYNCSH_PUBLIC_PORT_7400_TCP_ADDR=10.0.0.12", "SYNCSH_PUBLIC_PORT=tcp://10.0.0.12:7400",
	})
	want := []string{
		"the environment variable SYNCSH_BACKUP_DIR is unknown and ignored",
		"the environment variable SYNCSH_PORT is unknown and ignored",
		"the environment variable SYNCSH_KEYFILE is unknown and ignored; did you mean SYNCSH_KEY_FILE?",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
