package s3

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
)

// A store is trusted even if an editor has saved the CA bundle with a byte order mark.
func TestBundleWithByteOrderMark(t *testing.T) {
	store := httptest.NewTLSServer(http.NotFoundHandler())
	defer store.Close()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: store.Certificate().Raw})
	if err := os.WriteFile(bundle, append([]byte("\ufeff"), cert...), 0o600); err != nil {
		t.Fatal(err)
	}
	transport, err := newTransport(true, settings{env: config.EnvConfig{CustomCABundle: bundle}})
	if err != nil {
		t.Fatal(err)
	}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Get(store.URL)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
}
