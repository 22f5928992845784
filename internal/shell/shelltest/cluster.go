// Package shelltest provides a fake cluster for testing client code without a node.
package shelltest

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// LockSource is the script that defines the lock object.
const LockSource = `
local Lock = object "lock"
function Lock.replicated:acquire(name) return true end
--- Says where it runs.
function Lock:where(x)
  helper = 1
  return "here", self.holder, x
end
function Lock:fail()
  error("broken")
end
local function put(t, v) t.list[1] = v end
function Lock:keep(v) put(self, v) end
function Lock:tell() emit("told") end
`

const counterSource = `--- An object.
local Counter = object "counter"
function Counter:init() self.value = 0 end
function Counter.query:get() return self.value end
function Counter.replicated:two() return 1, 2 end

--- Adds ` + "`by`" + `.
function Counter.replicated:inc(by)
  by = by or 1
  if type(by) ~= "number" then
    -- Its place is part of what is tested.
    error("number expected")
  end
  self.value = self.value + by
  return self.value
end
`

const kvSource = `
local KV = object "kv"
function KV:init() self.data, self.odd = {x = "red", y = {1, 2}}, {["a b"] = 1, c = 2} end
function KV.replicated:set(key, value) self.data[key] = value end
`

// Cluster is a fake cluster: a real state machine with the objects counter, kv and lock.
// Tests can delay its responses.
type Cluster struct {
	Held  chan func() // if not nil, receives each response for the test to deliver
	Alone bool        // simulates having no leader: only stale reads succeed
	// Refuse, if set to a command.Code, makes the next proposal fail with that code.
	Refuse atomic.Uint32

	mu      sync.Mutex
	machine *luafsm.Machine
	index   raft.Index
	asked   []command.QueryKind
	replies chan func() // delivered in order
}

// New returns a Cluster with its scripts deployed.
func New() *Cluster {
	f := &Cluster{replies: make(chan func(), 256), machine: luafsm.NewCurrent(luafsm.Options{})}
	f.must(command.AppendDeploy(nil, 0, 0, []command.Script{
		{Name: "counter.lua", Source: counterSource}, {Name: "kv.lua", Source: kvSource}, {Name: "lock.lua", Source: LockSource},
	}))
	go func() {
		for reply := range f.replies {
			reply()
		}
	}()
	return f
}

func (f *Cluster) must(cmd []byte) {
	r := f.answer(wire.OpPropose, cmd)
	if err := r.Err(); err != nil {
		panic(err)
	}
}

// Exec implements shell.Cluster.
func (f *Cluster) Exec(ctx context.Context, op wire.Op, mode wire.Mode, payload []byte) (r command.Result, err error) {
	got := make(chan struct{})
	f.Do(op, mode, 0, payload, func(answer command.Result, failed error) {
		r, err = answer, failed
		close(got)
	})
	<-got
	return r, err
}

// Do implements shell.Cluster.
func (f *Cluster) Do(op wire.Op, mode wire.Mode, _ time.Duration, payload []byte, done func(command.Result, error)) {
	answer := func(r command.Result) { done(r, r.Err()) }
	refused := command.CodeOK
	if op == wire.OpPropose {
		refused = command.Code(f.Refuse.Swap(uint32(command.CodeOK)))
	}
	if f.Alone && mode != wire.Stale {
		refused = command.CodeNoLeader
	}
	switch {
	case refused != command.CodeOK:
		f.replies <- func() { answer(command.Result{Code: refused, Message: "not now"}) }
	case f.Held != nil && (op != wire.OpQuery || command.QueryKind(payload[1]) != command.Catalog):
		f.Held <- func() { answer(f.answer(op, payload)) }
	default:
		r := f.answer(op, payload)
		f.replies <- func() { answer(r) }
	}
}

func (f *Cluster) answer(op wire.Op, payload []byte) command.Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	var b []byte
	if op == wire.OpQuery {
		d := codec.NewDecoder(payload)
		d.ArrayLen() // the state machine reports malformed queries
		kind, _ := d.Uint()
		f.asked = append(f.asked, command.QueryKind(kind))
		v := f.machine.Publish()
		defer v.Release()
		b = luafsm.NewQuerier().Query(v, payload, nil)
	} else {
		f.index++
		var results luafsm.Results
		data := command.AppendBatchHead(nil, command.BatchHead{Clock: 1000, Seed: 1, Count: 1})
		f.machine.Apply(raft.Entry{Index: f.index, Span: 1, Kind: raft.EntryBatch, Data: codec.AppendBytes(data, payload)}, &results)
		b = results.At(0)
	}
	d := codec.NewDecoder(b)
	r, err := command.DecodeResult(&d)
	if err != nil {
		panic(err)
	}
	return r
}

// Asked returns the kinds of the queries received so far.
func (f *Cluster) Asked() []command.QueryKind {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked
}

// Create adds an object with the methods of another.
func (f *Cluster) Create(name, prototype string) {
	f.must(command.AppendCreate(nil, 0, 0, name, prototype))
}

// Describe implements deploy.Deployer.
func (f *Cluster) Describe(context.Context) (command.Description, error) {
	r := f.answer(wire.OpQuery, command.AppendDescribe(nil))
	d := codec.NewDecoder(r.Values)
	d.ArrayLen() // the state machine's own output is well-formed
	return command.DecodeDescription(&d)
}

// Deploy implements deploy.Deployer.
func (f *Cluster) Deploy(_ context.Context, scripts []command.Script) ([]string, uint64, error) {
	r := f.answer(wire.OpDeploy, command.AppendDeploy(nil, 0, 0, scripts))
	return nil, r.Index, r.Err()
}

// Description is like Describe, but panics on error.
func (f *Cluster) Description() command.Description {
	d, err := f.Describe(context.Background())
	if err != nil {
		panic(err)
	}
	return d
}

// NodeStatus returns the fixed status of a follower.
func (f *Cluster) NodeStatus(context.Context) (*client.NodeStatus, error) {
	return &client.NodeStatus{Name: "n2", Role: "follower", Term: 7}, nil
}

// Status returns the fixed status of a healthy three-node cluster.
func (f *Cluster) Status(context.Context) (*client.Status, error) {
	return &client.Status{Healthy: true, Health: client.Healthy, Leader: "n1", Voters: 3, Tolerates: 1}, nil
}

// Snapshot returns a fixed index and writes nothing.
func (f *Cluster) Snapshot(context.Context) (uint64, error) { return 9, nil }

// Drop removes an object.
func (f *Cluster) Drop(_ context.Context, object string) error {
	r := f.answer(wire.OpPropose, command.AppendDrop(nil, 0, 0, object))
	return r.Err()
}

// Use does nothing, since there is no other node.
func (f *Cluster) Use(context.Context, string) error { return nil }

// Buffer is a concurrency-safe buffer for a session's output.
type Buffer struct {
	Written chan struct{} // signalled after a write

	mu sync.Mutex
	b  bytes.Buffer
}

// NewBuffer returns an empty Buffer.
func NewBuffer() *Buffer { return &Buffer{Written: make(chan struct{}, 1)} }

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case b.Written <- struct{}{}:
	default:
	}
	return b.b.Write(p)
}

// Take returns what was written since the last Take.
func (b *Buffer) Take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.b.Reset()
	return b.b.String()
}
