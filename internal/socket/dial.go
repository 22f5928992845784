package socket

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"
)

const (
	// endpointsMax is the maximum number of addresses used for one host name.
	endpointsMax = 32
	// headStart is how long Dial waits for one address before it also tries the next (RFC 8305).
	headStart = 250 * time.Millisecond
)

// Lookup resolves host:port. An IP address resolves to itself, and no host to the local one.
//
// The resolver has timeouts of its own, and takes 5 s to pass over a name server that is down. So
// a caller should start its timeout for connecting only afterwards.
func Lookup(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	if endpoint, err := netip.ParseAddrPort(addr); err == nil {
		return []netip.AddrPort{unmap(endpoint)}, nil
	}
	host, service, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return nil, fmt.Errorf("address %s: invalid port %q", addr, service)
	}
	ips := []netip.Addr{netip.IPv4Unspecified()}
	if host != "" {
		if ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host); err != nil {
			return nil, err
		}
	}
	var endpoints []netip.AddrPort
	for _, ip := range ips[:min(len(ips), endpointsMax)] {
		endpoints = append(endpoints, unmap(netip.AddrPortFrom(ip, uint16(port))))
	}
	return endpoints, nil
}

func unmap(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }

// Dial returns a TCP connection to the first of the endpoints that accepts one, or else the first
// error. It tries them in order, but does not wait for one that is silent.
func Dial(ctx context.Context, endpoints []netip.AddrPort) (net.Conn, error) {
	if len(endpoints) == 1 {
		return dial(ctx, endpoints[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type attempt struct {
		conn net.Conn
		err  error
	}
	ended := make(chan attempt)
	var result attempt
	for begun, pending := 0, 0; pending > 0 || (begun < len(endpoints) && result.conn == nil); {
		var next <-chan time.Time
		if begun < len(endpoints) && result.conn == nil {
			go func(endpoint netip.AddrPort) {
				conn, err := dial(ctx, endpoint)
				ended <- attempt{conn, err}
			}(endpoints[begun])
			begun++
			pending++
			next = time.After(headStart)
		}
		select {
		case <-next:
		case a := <-ended:
			pending--
			switch {
			case a.err == nil && result.conn == nil:
				result = a
				cancel()
			case a.err == nil:
				a.conn.Close()
			case result == attempt{}:
				result = a
			}
		}
	}
	return result.conn, result.err
}

func dial(ctx context.Context, endpoint netip.AddrPort) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", endpoint.String())
}
