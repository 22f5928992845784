package node

import (
	"crypto/tls"
	"net"
	"slices"

	"github.com/syncsh/syncsh/internal/server/certificate"
	"github.com/syncsh/syncsh/internal/wire"
)

// loadCertificate reads the HTTPS certificate, if there is one. watchKeys reloads it.
func (n *Node) loadCertificate() (err error) {
	if n.cfg.Cert == "" {
		return nil
	}
	n.certificate, err = certificate.Load(certificate.Config{
		File: n.cfg.Cert, KeyFile: n.cfg.CertKey, Log: n.log, Now: n.cfg.Now,
		Alarm: func(fault string) { n.updateAlarm(wire.AlarmCertificate, fault) },
	})
	if err != nil {
		return badConfig("Cert", "certificate: %v", err)
	}
	return nil
}

// webConfig returns the TLS config for a client that offers the given protocols. If there
// are too many unauthenticated HTTP/2 connections, it selects HTTP/1.1. Evicting a
// connection instead could close one that the same client has just opened.
func (n *Node) webConfig(conn net.Conn, offered []string) *tls.Config {
	config := &tls.Config{
		MinVersion:             tls.VersionTLS12,
		NextProtos:             certificate.Protocols(offered),
		SessionTicketsDisabled: true, // as in the initial TLS config, which has no ticket keys
		GetCertificate:         n.certificate.Get,
	}
	if slices.Contains(config.NextProtos, "h2") && slices.Contains(offered, "http/1.1") && !n.unproven.stream(conn, false) {
		config.NextProtos = []string{"http/1.1"}
	}
	return config
}
