//go:build linux

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// httpBank is one HTTP/1.1 connection to syncsh, for one request at a time. An http.Client
// would take more of the host's CPU than the server that is being measured.
type httpBank struct {
	conn net.Conn
	in   *bufio.Reader
	host string
}

func dialHTTP(addr string) (b bank, hangUp func(), err error) {
	conn, err := net.DialTimeout("tcp", addr, timeout)
	return httpBank{conn, bufio.NewReader(conn), addr}, func() { conn.Close() }, err
}

// call calls a method of the bank, and returns the response's body.
func (b httpBank) call(method, args string) ([]byte, error) {
	b.conn.SetDeadline(time.Now().Add(timeout)) // the write reports any error
	_, err := fmt.Fprintf(b.conn, "POST /v1/call/bank/%s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		method, b.host, len(args), args)
	if err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(b.in, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}

func (b httpBank) increment(context.Context) error {
	_, err := b.call("increment", "[]")
	return err
}

func (b httpBank) transfer(_ context.Context, from, to string, amount int64) error {
	_, err := b.call("transfer", fmt.Sprintf(`["%s","%s",%d]`, from, to, amount))
	return err
}

func (b httpBank) balance(_ context.Context, account string) (int64, error) {
	var result struct{ Values [1]int64 }
	body, err := b.call("balance", `["`+account+`"]`)
	if err == nil {
		err = json.Unmarshal(body, &result)
	}
	return result.Values[0], err
}
