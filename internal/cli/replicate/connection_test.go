package replicate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHasPassword(t *testing.T) {
	for text, want := range map[string]bool{
		"postgres://etl:secret@db/warehouse":             true,
		"postgresql://db/warehouse?user=etl&password=x":  true,
		"postgres://db/warehouse?sslpassword=x":          true,
		"host=db password = secret":                      true,
		"postgres://etl@db:5432,db2:5433/warehouse":      false,
		"postgres://db:5432/warehouse?user=etl@corp.org": false,
		"host=db passfile=/etc/password":                 false,
	} {
		if got := HasPassword(text); got != want {
			t.Errorf("%s: got %t, want %t", text, got, want)
		}
	}
}

// A list of revoked certificates is refused wherever psql would use it, and only there.
func TestRevocationListsAreRefused(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	check := func(mode, want string) {
		t.Helper()
		_, err := parseTarget("postgres://etl@db/warehouse?sslmode=" + mode)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", mode, err, want)
		}
	}
	check("verify-full", "")
	if err := os.Mkdir(filepath.Join(home, ".postgresql"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(home, ".postgresql", "root.crl"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	check("verify-full", "root.crl")
	t.Setenv("PGSSLCRL", "revoked.crl")
	check("verify-full", "PGSSLCRL")
	check("disable", "")
}
