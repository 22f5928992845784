//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/vmihailenco/msgpack/v5"
)

// These are from Tarantool's binary protocol. A message is its length, a header and a body, all in msgpack.
const (
	iprotoGreetingBytes = 128
	iprotoOK            = 0x00
	iprotoCall          = 0x0a

	// Keys of the header.
	iprotoType = 0x00
	iprotoSync = 0x01

	// Keys of the body.
	iprotoArguments = 0x21
	iprotoFunction  = 0x22
	iprotoData      = 0x30
	iprotoError     = 0x31
)

// startTarantool starts a durable server with a script, whose arguments are an address, a directory and args.
func (t *testbed) startTarantool(purpose, script string, args ...string) (*luaServer, error) {
	version := t.version("tarantool", "--version")
	if version == "" {
		return nil, missing("Tarantool", "apt-get install tarantool")
	}
	addrs, err := t.freeAddrs(1)
	if err != nil {
		return nil, err
	}
	name := "tarantool-" + purpose
	data := t.path(name)
	if err := os.Mkdir(data, 0o700); err != nil {
		return nil, err
	}
	args = append([]string{t.path(script), addrs[0], data}, args...)
	if err := t.start(name, t.command("tarantool", args...)); err != nil {
		return nil, err
	}
	dial := func(context.Context) (pipeline, error) { return dialTarantool(addrs[0]) }
	return &luaServer{version: "Tarantool " + version, process: t.newest(), dial: dial}, nil
}

// A tarantoolPipeline is a minimal client, which only calls functions.
type tarantoolPipeline struct {
	conn net.Conn
	out  *bufio.Writer
	sent uint64

	mu      sync.Mutex
	pending map[uint64]func(response) // nil once the connection has failed
}

func dialTarantool(addr string) (pipeline, error) {
	conn, err := net.DialTimeout("tcp", addr, timeout)
	if err != nil {
		return nil, err
	}
	p := &tarantoolPipeline{conn: conn, out: bufio.NewWriterSize(conn, 64<<10), pending: map[uint64]func(response){}}
	go p.receiveAll()
	return p, nil
}

func (p *tarantoolPipeline) send(tx transaction, done func(response)) error {
	args, err := client.EncodeArgs(tx.args...) // plain msgpack
	if err != nil {
		return err
	}
	p.sent++
	header, headerErr := msgpack.Marshal(map[int]uint{iprotoType: iprotoCall, iprotoSync: uint(p.sent)})
	body, bodyErr := msgpack.Marshal(map[int]any{iprotoFunction: tx.method, iprotoArguments: msgpack.RawMessage(args)})
	length, lengthErr := msgpack.Marshal(len(header) + len(body))
	if err := errors.Join(headerErr, bodyErr, lengthErr, p.expect(p.sent, done)); err != nil {
		return err
	}
	for _, part := range [][]byte{length, header, body} {
		p.out.Write(part) // flush reports an error
	}
	return nil
}

func (p *tarantoolPipeline) expect(id uint64, done func(response)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending == nil {
		return net.ErrClosed
	}
	p.pending[id] = done
	return nil
}

func (p *tarantoolPipeline) flush() error {
	return errors.Join(p.conn.SetWriteDeadline(time.Now().Add(timeout)), p.out.Flush())
}

func (p *tarantoolPipeline) close() { p.conn.Close() }

// receiveAll delivers responses until the connection fails, and then fails the pending calls.
func (p *tarantoolPipeline) receiveAll() {
	in := bufio.NewReaderSize(p.conn, 64<<10)
	_, err := in.Discard(iprotoGreetingBytes)
	for d := msgpack.NewDecoder(in); err == nil; {
		err = p.receive(d)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, done := range p.pending {
		done(response{err: err})
	}
	p.pending = nil
}

func (p *tarantoolPipeline) receive(d *msgpack.Decoder) error {
	var length int
	var header map[int]uint64
	var body map[int]msgpack.RawMessage
	if err := d.DecodeMulti(&length, &header, &body); err != nil {
		return err
	}
	r := response{values: body[iprotoData]}
	if header[iprotoType] != iprotoOK {
		var message string
		if err := msgpack.Unmarshal(body[iprotoError], &message); err != nil {
			return err
		}
		r.err = errors.New(message)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	id := header[iprotoSync]
	done := p.pending[id]
	if done == nil {
		return fmt.Errorf("response to the unknown request %d: %v", id, r.err)
	}
	delete(p.pending, id)
	done(r)
	return nil
}
