//go:build unix

package node

import (
	"net"
	"testing"
)

func TestAcceptedConnectionsAreWrittenDirectly(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if write := directWrite(&peeked{Conn: conn}); write == nil || write([]byte("x")) != 1 {
		t.Error("no direct write beneath the peeked byte")
	}
}
