package certificate

import (
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Files that an editor has saved load whole, at the start and as a renewal. If they can't, the error
// says what to do.
func TestFormsOfFiles(t *testing.T) {
	pair, err := Generate([]string{"n1"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	chain, key := string(pair.Certificate), string(pair.Key)
	const bom = "\ufeff"
	ciphertext := []byte("any bytes")
	pkcs8 := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: ciphertext})
	legacy := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}, Bytes: ciphertext})
	for _, c := range []struct{ name, chain, key, want string }{
		{"byte order marks", bom + chain, bom + key, ""},
		{"joined files with marks", strings.ReplaceAll(chain, "-----BEGIN", bom+"-----BEGIN"), key, ""},
		{"CRLF", strings.ReplaceAll(chain, "\n", "\r\n"), strings.ReplaceAll(key, "\n", "\r\n"), ""},
		{"an encrypted copy after the key", chain, key + string(pkcs8), ""},
		{"UTF-16", "\xff\xfe" + strings.Join(strings.Split(chain, ""), "\x00") + "\x00", key, ""},
		{"encrypted as PKCS #8", chain, string(pkcs8), "tls.key is encrypted"},
		{"encrypted with a header", chain, string(legacy), "tls.key is encrypted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir, alarm := t.TempDir(), ""
			cfg := Config{
				File: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key"),
				Log: slog.New(slog.DiscardHandler), Now: time.Now, Alarm: func(fault string) { alarm = fault },
			}
			load := func(chain, key string) (*Reloader, error) {
				for file, text := range map[string]string{cfg.File: chain, cfg.KeyFile: key} {
					if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				return Load(cfg)
			}
			running, err := load(chain, key)
			if err != nil {
				t.Fatal(err)
			}
			_, err = load(c.chain, c.key)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("at the start: got the error %v, want %q", err, c.want)
			}
			running.Reload()
			running.Reload() // only a lasting error raises the alarm
			if (alarm == "") != (c.want == "") || !strings.Contains(alarm, c.want) {
				t.Errorf("as a renewal: got the alarm %q, want %q", alarm, c.want)
			}
			if served, _ := running.Get(nil); len(served.Certificate) != 2 {
				t.Errorf("it serves %d certificates, want 2", len(served.Certificate))
			}
		})
	}
}
