package doctor

import (
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

// certificates checks the HTTPS certificate of each member that has one. connect holds the
// addresses by which the cluster was reached.
func certificates(nodes []client.StatusNode, connect []string) (checks []Check) {
	for _, n := range nodes {
		cert := n.Certificate
		if cert == nil || slices.ContainsFunc(n.Alarms, isCertificateAlarm) {
			continue
		}
		names := strings.Join(cert.Names, ", ")
		if names == "" {
			names = "no host"
		}
		c := Check{Name: "certificate", Of: n.Name, Status: OK, Seen: fmt.Sprintf("valid for %s until %s", names, expiry(cert))}
		hosts := hostsOf(append([]string{n.Addr}, connect...))
		if !slices.ContainsFunc(hosts, func(host string) bool { return covers(cert.Names, host) }) {
			c.Status, c.Seen = Warn, fmt.Sprintf("valid for %s, but not for %s", names, strings.Join(hosts, " or "))
			c.Advice = "HTTPS clients must use a name that the certificate covers; if they don't, issue one for the name that they use"
		}
		others := expiringCertificates([]client.StatusNode{n})
		if cert.Doubt != "" {
			others = append(others, Check{"certificate", n.Name, Warn, cert.Doubt, "issue another one, which the node loads without a restart"})
		}
		checks = append(checks, others...)
		if c.Status != OK || len(others) == 0 {
			checks = append(checks, c)
		}
	}
	return checks
}

// expiringCertificates warns of each certificate that is overdue for renewal.
func expiringCertificates(nodes []client.StatusNode) (checks []Check) {
	for _, n := range nodes {
		if n.Certificate != nil && n.Certificate.ExpiresSoon {
			checks = append(checks, Check{"certificate", n.Name, Warn, "expires soon, at " + expiry(n.Certificate),
				"renew the files in --cert and --cert-key, which the node loads without a restart"})
		}
	}
	return checks
}

// missingCertificates warns if a voter or learner lacks --cert while another has it.
// Observers are exempt, because they often run inside an application and serve no clients.
func missingCertificates(nodes []client.StatusNode) []Check {
	var with, without []string
	for _, n := range nodes {
		if n.Alive && n.Certificate != nil && n.Role != "observer" {
			with = append(with, n.Name)
		}
	}
	for _, n := range nodes {
		if n.Alive && n.Certificate == nil && n.Role != "observer" {
			without = append(without, n.Name)
		}
	}
	if len(with) == 0 || len(without) == 0 {
		return nil
	}
	return []Check{{"certificate", "", Warn, "--cert is set on " + strings.Join(with, " ") + ", but not on " + strings.Join(without, " "),
		"HTTPS clients and Prometheus can't use a node without a certificate: give all nodes --cert and --cert-key"}}
}

func isCertificateAlarm(a client.Alarm) bool { return a.Name == wire.AlarmCertificate }

func expiry(c *client.CertificateStatus) string {
	return time.UnixMilli(c.ExpiresMs).UTC().Format(time.RFC3339)
}

// hostsOf returns the different hosts in a list of addresses.
func hostsOf(addrs []string) (hosts []string) {
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// covers reports whether a TLS client accepts a certificate with the given names for host.
func covers(names []string, host string) bool {
	var cert x509.Certificate
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, name)
		}
	}
	return cert.VerifyHostname(host) == nil
}
