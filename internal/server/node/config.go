package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/gossip"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Config of a node. The zero value of a field is its default where one is named.
type Config struct {
	Name      string // unique in the cluster; kept in the data directory
	Addr      string // host:port to listen on; empty only with Single: no listener
	Advertise string // address that others use; default Addr
	Data      string // data directory; empty: everything in memory

	Durability    string        // fsync (default), async, memory
	FlushInterval time.Duration // async: how often the log is flushed; default 100 ms

	Expect   int      // found a cluster once so many fresh nodes agree
	Join     []string // members to find the cluster through
	Observer bool     // never votes
	Priority int      // leadership moves to the healthy voter with the highest one
	// LeaseReads makes promises to leaders, and as leader answers lease reads by
	// them, on what is said at replica.LeaseMs.
	LeaseReads bool
	// ElectionTimeout, if not 0, replaces the one that follows the measured round trips.
	ElectionTimeout time.Duration
	// KeyFile has the cluster's keys: a client that knows none has to log in as a user.
	// It is read again when it changes. Without it everybody is let in.
	KeyFile string
	// Cert and CertKey are files of a certificate, for browsers and programs that speak
	// HTTPS. They are read again when they change.
	Cert, CertKey string
	// Insecure lets everybody in although there is a key: while an open cluster gets one,
	// some of its members don't know it yet.
	Insecure bool

	SnapshotEntries  int           // default: by cost, 100000 for a small state and cheap calls
	SnapshotInterval time.Duration // default 10 min

	// Memory is how many bytes the process may use, from which the leader derives the
	// default quota of the state; 0: this node sets no bound.
	Memory int64

	// History is how much of the log and of old snapshots is kept in the data directory
	// beyond what the node needs.
	History persist.History

	Build  string       // version of the binary, for status
	Logger *slog.Logger // default: discard
	Names  *OptionNames // default: FlagNames

	// Deploying keeps the node from reporting that it is ready until StartupDone is called.
	Deploying bool
	// Single makes a cluster of one without gossip.
	Single bool
	// Link, if set, says whether traffic with a peer may pass: syncsh dev and
	// tests cut links with it.
	Link func(peer raft.ID) bool
	// Print receives what replicated code prints while this node leads, so that one of
	// a cluster tells it, and what queries print here; nil: the log does. It is called by
	// several goroutines.
	Print func(object, text string)

	// FS, if set, keeps the data directory; default: the operating system's. Now,
	// if set, is the wall clock. A test build puts its faults behind both.
	FS  persist.FS
	Now func() time.Time

	// onWork, if set, sees each work before the applier does: tests of this package
	// make a replica's state wrong with it.
	onWork func(*replica.Work)
	// segmentBytes, if not 0, is the size of the log's segments.
	segmentBytes int64
	// onNews, if set, is called by the distributor of changes before it takes the
	// next ones.
	onNews func()
}

// OptionNames are the names by which messages refer to the settings of a node.
type OptionNames struct{ Addr, Advertise, Data, Name, Join, Expect, KeyFile, Insecure, Scripts string }

// FlagNames are the names on the command line.
var FlagNames = &OptionNames{
	Addr: "--addr", Advertise: "--advertise", Data: "--data", Name: "--name", Join: "--join",
	Expect: "--expect", KeyFile: "--key-file", Insecure: "--insecure", Scripts: "the startup files",
}

// TickInterval is how often the loop passes a tick to the replica.
const TickInterval = replica.TickMs * time.Millisecond

// Bounds of Config.ElectionTimeout. The lower one is two heartbeats of a leader that runs
// with the default.
const (
	electionTimeoutMin = 2 * replica.HeartbeatTicks * TickInterval
	electionTimeoutMax = time.Minute
)

// snapshotEntries is the default of Config.SnapshotEntries, before costs are weighed.
const snapshotEntries = 100_000

// ErrConfig is returned, wrapped, for a configuration that can't be.
var ErrConfig = errors.New("bad configuration")

// ConfigError is an ErrConfig with the field of syncsh.Config that is at fault.
type ConfigError struct{ Field, Text string }

func (e *ConfigError) Error() string { return ErrConfig.Error() + ": " + e.Text }
func (e *ConfigError) Unwrap() error { return ErrConfig }

func badConfig(field, format string, args ...any) error {
	return &ConfigError{field, fmt.Sprintf(format, args...)}
}

// complete fills in the defaults and checks.
func (c *Config) complete() error {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Names = cmp.Or(c.Names, FlagNames)
	c.Durability = cmp.Or(c.Durability, "fsync")
	c.FlushInterval = cmp.Or(c.FlushInterval, 100*time.Millisecond)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, 10*time.Minute)
	if c.FlushInterval < 0 || c.SnapshotEntries < 0 || c.SnapshotInterval < 0 {
		return badConfig("FlushInterval, SnapshotEntries or SnapshotInterval", "flush interval %v, snapshot entries %d, snapshot interval %v: want more than 0", c.FlushInterval, c.SnapshotEntries, c.SnapshotInterval)
	}
	if t := c.ElectionTimeout; t != 0 && (t < electionTimeoutMin || t > electionTimeoutMax) {
		return badConfig("ElectionTimeout", "election timeout %v: want %v to %v, or 0 to follow the network", t, electionTimeoutMin, electionTimeoutMax)
	}
	if err := checkName(c.Name); err != nil {
		return err
	}
	switch c.Durability {
	case "fsync", "async", "memory":
	default:
		return badConfig("Durability", "durability %q: want fsync, async or memory", c.Durability)
	}
	if c.Data == "" {
		c.Durability = "memory"
	}
	if c.Durability == "memory" && c.Data != "" {
		if _, err := os.Stat(filepath.Join(c.Data, persist.IdentityFile)); err == nil {
			return badConfig("Durability", "data directory %s holds a node's log, which durability memory would not keep: leave %s out, or use fsync or async", c.Data, c.Names.Data)
		}
		c.Logger.Warn("durability memory writes nothing: the data directory is not used", "data", c.Data)
		c.Data = ""
	}
	if c.Addr == "" && !c.Single {
		return badConfig("Addr", "an address to listen on is needed")
	}
	if err := c.checkAddrs(); err != nil {
		return err
	}
	if (c.Cert == "") != (c.CertKey == "") || c.Cert != "" && c.KeyFile == "" {
		return badConfig("Cert", "a certificate needs its key, and a cluster with a key file: without one, HTTP is plaintext and for this host only")
	}
	if c.Priority < -wire.PriorityMax || c.Priority > wire.PriorityMax {
		return badConfig("Priority", "priority %d: want %d to %d", c.Priority, -wire.PriorityMax, wire.PriorityMax)
	}
	if c.Expect < 0 || c.Expect > gossip.ExpectMax {
		return badConfig("Expect", "expect %d: want 1 to %d", c.Expect, gossip.ExpectMax)
	}
	return nil
}

// CheckMember checks the name and the address of a node that is to be started
// later, as its start will: ErrConfig says what it would not take.
func CheckMember(name, addr string) error {
	if err := checkName(name); err != nil {
		return err
	}
	return checkHostPort("Addr", "address", addr, 0)
}

// checkName holds names to what needs no quoting in a shell, a log or a table.
func checkName(name string) error {
	if name == "" {
		return badConfig("Name", "a node needs a name")
	}
	if len(name) > gossip.NameBytesMax {
		return badConfig("Name", "name of %d bytes; at most %d", len(name), gossip.NameBytesMax)
	}
	for _, c := range []byte(name) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.', c == '_', c == '-', c == ':', c == '@':
		default:
			return badConfig("Name", "name %q: want letters, digits and any of . _ - : @", name)
		}
	}
	return nil
}

// checkAddrs checks the addresses before the network is asked. What is empty in
// Join, as behind a comma too many, is left out.
func (c *Config) checkAddrs() error {
	if c.Addr != "" {
		if err := checkHostPort("Addr", "address", c.Addr, 0); err != nil {
			return err
		}
	}
	if c.Advertise != "" {
		if err := checkHostPort("Advertise", "advertised address", c.Advertise, 1); err != nil {
			return err
		}
	}
	var join []string
	for _, addr := range c.Join {
		if addr = strings.TrimSpace(addr); addr == "" {
			continue
		}
		if err := checkHostPort("Join", "address to join", addr, 1); err != nil {
			return err
		}
		join = append(join, addr)
	}
	c.Join = join
	return c.checkOpen()
}

// checkOpen refuses to let other machines in without a key, unless that is wanted.
func (c *Config) checkOpen() error {
	if c.KeyFile != "" || c.Insecure {
		return nil
	}
	for _, a := range []struct{ flag, addr string }{{c.Names.Addr, c.Addr}, {c.Names.Advertise, c.Advertise}} {
		if a.addr != "" && !Loopback(a.addr) {
			return badConfig("KeyFile", "%s %s can be reached from other machines: give %s (syncsh keygen FILE), or %s to disable authentication", a.flag, a.addr, c.Names.KeyFile, c.Names.Insecure)
		}
	}
	return nil
}

// Loopback tells whether a host:port is reached from its own machine only. A name
// other than localhost may stand for any address.
func Loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// checkHostPort checks host:port; port 0 lets the system choose, where that is
// possible.
func checkHostPort(field, what, addr string, least uint64) error {
	if len(addr) > gossip.AddrBytesMax {
		return badConfig(field, "%s of %d bytes; at most %d", what, len(addr), gossip.AddrBytesMax)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" && least > 0 {
		return badConfig(field, "%s %q: want host:port, such as 127.0.0.1:7400", what, addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n < least {
		return badConfig(field, "%s %q: port %q: want a number from 1 to 65535", what, addr, port)
	}
	return nil
}
