package main

import (
	"errors"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/cli/wholefile"
	"github.com/syncsh/syncsh/internal/server/certificate"
)

// The files that syncsh cert writes. A Kubernetes TLS Secret has the same names.
const (
	certFileName    = "tls.crt"
	certKeyFileName = "tls.key"
)

func newCert() *cobra.Command {
	var f clientFlags
	cmd := &cobra.Command{
		Use:   "cert NAME...",
		Short: "Generate a certificate for HTTP clients",
		Long: `Writes a certificate to tls.crt and its private key to tls.key, in the current
directory. An existing file is never overwritten. List every host name and IP
address at which clients reach a node.

A cluster with a key serves Python, TypeScript and other HTTP clients only over
HTTPS. Give both files to every node, and only tls.crt to the clients:

  nodes     --cert tls.crt --cert-key tls.key
  Python    SYNCSH_CA_FILE=tls.crt
  Node.js   NODE_EXTRA_CA_CERTS=tls.crt
  curl      --cacert tls.crt

The certificate is valid for ten years. tls.crt also contains its issuer, whose
key is discarded, so a client that trusts the file trusts no other names. For
browsers, get a certificate from a certificate authority instead.`,
		Example: `  syncsh cert localhost 127.0.0.1
  syncsh cert 10.0.0.1 10.0.0.2 10.0.0.3 '*.db.example.com'`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, names []string) error {
			pair, err := certificate.Generate(names, time.Now())
			if err != nil {
				return usage("cert: %v", err)
			}
			if err := createPair(pair); err != nil {
				return err
			}
			report := map[string]any{"cert": certFileName, "cert_key": certKeyFileName, "names": names, "expires_ms": pair.Expires.UnixMilli()}
			return f.print(report, "new certificate for %[1]s in %[2]s\nstart the nodes with --cert %[2]s --cert-key %[3]s, and give %[2]s to HTTP clients",
				strings.Join(names, ", "), certFileName, certKeyFileName)
		},
	}
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON")
	return cmd
}

// createPair writes both files or neither.
func createPair(pair certificate.Pair) error {
	if err := createPEM(certFileName, pair.Certificate, 0o644); err != nil {
		return err
	}
	if err := createPEM(certKeyFileName, pair.Key, 0o600); err != nil {
		return errors.Join(err, os.Remove(certFileName))
	}
	return nil
}

func createPEM(file string, content []byte, mode os.FileMode) error {
	switch err := wholefile.Create(file, content, mode); {
	case errors.Is(err, os.ErrExist):
		return usage("cert: %s already exists; generate the new certificate in another directory", file)
	case err != nil:
		return usage("cert: %v", err)
	}
	return nil
}
