package main

import (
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
		got := strings.Join(misspeltVariables(root, []string{name + "=secret"}), "\n")
		_, advice, _ := strings.Cut(got, "did you mean")
		if (got == "") != (meant == "") || !strings.Contains(advice, meant) || strings.Contains(got, "secret") {
			t.Errorf("%s: %q", name, got)
		}
	}
}
