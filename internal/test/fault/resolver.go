package fault

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"
)

// Forever is the delay of a Resolver that never answers.
const Forever time.Duration = math.MaxInt64

// NameOf returns the host:port that a Resolver resolves to an IPv4 address and port.
func NameOf(addr netip.AddrPort) string {
	return fmt.Sprintf("%s.test:%d", strings.ReplaceAll(addr.Addr().String(), ".", "-"), addr.Port())
}

// A Resolver is a name server inside the process. It knows the results of NameOf, and no other name.
type Resolver struct{ delay atomic.Int64 }

// Install makes all lookups of the process use r, apart from those that /etc/hosts settles. No
// lookup may be in progress.
func (r *Resolver) Install() (restore func()) {
	was := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: r.dial}
	return func() { net.DefaultResolver = was }
}

// Delay sets how long a lookup takes. With 5 s, it is like passing over a name server that is down.
func (r *Resolver) Delay(d time.Duration) { r.delay.Store(int64(d)) }

func (r *Resolver) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	delay := time.Duration(r.delay.Load())
	if delay == Forever {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	time.Sleep(delay)
	client, server := net.Pipe()
	go serveQuery(server)
	return timeless{client}, nil
}

// timeless ignores the deadline for one name server, which the delay may have used up.
type timeless struct{ net.Conn }

func (timeless) SetDeadline(time.Time) error { return nil }

// serveQuery answers one DNS query, which is framed as on TCP (RFC 1035, §4).
func serveQuery(conn net.Conn) {
	defer conn.Close()
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	query := make([]byte, size)
	if _, err := io.ReadFull(conn, query); err != nil {
		return
	}
	response := answer(query)
	conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...))
}

// answer returns the response to a query that Go's resolver wrote.
func answer(query []byte) []byte {
	const headerBytes, typeA, found, noSuchName = 12, 1, 0x8580, 0x8583
	nameEnd := headerBytes + bytes.IndexByte(query[headerBytes:], 0) + 1
	question := query[headerBytes : nameEnd+4]
	firstLabel := string(question[1 : 1+question[0]])
	ip, err := netip.ParseAddr(strings.ReplaceAll(firstLabel, "-", "."))

	flags, records := uint16(found), uint16(0)
	if err != nil {
		flags = noSuchName
	} else if binary.BigEndian.Uint16(query[nameEnd:]) == typeA {
		records = 1
	}
	b := bytes.Clone(query[:2]) // the query's id
	for _, field := range []uint16{flags, 1, records, 0, 0} {
		b = binary.BigEndian.AppendUint16(b, field)
	}
	b = append(b, question...)
	if records > 0 {
		// The question's name, type A, class IN, a TTL of 0, and four bytes of data.
		b = append(b, 0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4)
		b = append(b, ip.AsSlice()...)
	}
	return b
}
