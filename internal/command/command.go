// Package command is what a client asks of the cluster, as bytes: commands,
// which go through the log, queries, which don't, and results. The bytes of a
// command that a client has encoded go unchanged through the nodes into the log
// and to the machine of every replica.
//
// docs/FORMATS.md has the byte tables.
package command

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
)

// Kind of a command in the log.
type Kind uint8

const (
	Call    Kind = 1 // [1, session, serial, object, method, [arg...]]
	Deploy  Kind = 2 // [2, session, serial, [[name, source]...]]
	Create  Kind = 3 // [3, session, serial, object, prototype]
	Drop    Kind = 4 // [4, session, serial, object]
	Setting Kind = 5 // [5, session, serial, name, value]
	Tick    Kind = 6 // [6, 0, 0] proposed by a leader when a replicated timer is due
	Open    Kind = 7 // [7, 0, 0] opens a session; its id is the one value of the result
	// Upgrade is 8, see below.
	SetUser Kind = 9 // [9, session, serial, name, public key, node key, [right...]]; without keys: removes the user
	// By is 10, see below.
	Startup Kind = 11 // [11, session, serial, [[name, source]...], node]: a Deploy that skips what a later one has replaced
	Timers  Kind = 12 // [12, session, serial, action, id]: retries or discards failed timers
	Replace Kind = 13 // [13, session, serial, [[name, source]...], [[name, hash]...]]: a Deploy, if the deployed scripts have these hashes
)

// String names the command in the log.
func (k Kind) String() string {
	if name, ok := kindNames[k]; ok {
		return name
	}
	return "?"
}

var kindNames = map[Kind]string{
	Call: "call", Deploy: "deploy", Create: "create", Drop: "drop", Setting: "setting", Tick: "tick", Open: "open", Upgrade: "upgrade",
	SetUser: "user", By: "by", Startup: "startup", Timers: "timers", Replace: "replace",
}

// Deploys reports whether commands of this kind begin with scripts and need a dry run.
func (k Kind) Deploys() bool { return k == Deploy || k == Startup || k == Replace }

// Warning is the prefix of the lines in a deploy's report that need attention.
const Warning = "warning: "

// Since is the first machine version that has commands of this kind. To earlier versions
// they are unreadable, so a leader must not propose them.
func (k Kind) Since() int {
	switch {
	case k == Replace:
		return 3
	case k > By:
		return 2
	}
	return 1
}

// QueryKind of a question that reads one version of the state.
type QueryKind uint8

const (
	Query      QueryKind = 1 // [1, object, method, [arg...]]: a query method
	Get        QueryKind = 2 // [2, object, [key...]]: the value at a path under the object's state
	Describe   QueryKind = 3 // [3]: objects, methods, documentation, sources (see Description); [3, index]: nothing, if that is as it was then
	Settings   QueryKind = 4 // [4]: the replicated settings (see SettingInfo)
	Explain    QueryKind = 5 // [5, object, method, [arg...]]: what the call would do (see Explanation)
	Keys       QueryKind = 6 // [6, object, [key...], prefix]: the first text keys at the path that begin so
	Users      QueryKind = 7 // [7]: who may log in (see UserInfo)
	ListTimers QueryKind = 8 // [8]: counts of timers, and the failed ones (see TimerList)

	Page        QueryKind = 9  // some entries of the table at a path (see PageQuery)
	CloseCursor QueryKind = 10 // [10, cursor]: the client needs no more pages of that version
	Catalog     QueryKind = 11 // prototypes and some instances (see CatalogQuery)

	ListMigrations QueryKind = 12 // [12]: the stepwise migrations that have not finished (see MigrationList)
	Cancel         QueryKind = 13 // [13, request]: the client no longer waits for that long query

	ExplainAs   QueryKind = 14 // [14, user, object, method, [arg...]]: Explain for another user
	Deployments QueryKind = 15 // [15, with previous sources]: the last deploy of each script (see Deployment)
)

// Head is what every command starts with: [kind, session, serial, ...], or in a
// session [kind, session, serial, acked, ...], one field more. Without that field
// session and serial have no effect; scripts see the session as caller().
type Head struct {
	Kind    Kind
	Session uint64
	Serial  uint64
	// In says whether the command is one of a session: it happens once however
	// often it is in the log.
	In bool
	// Acked is the highest serial up to which the client has, or no longer wants,
	// all answers. Their results are forgotten.
	Acked uint64
}

// SessionWindow bounds the calls of a session between the oldest that has no answer and
// the newest: the machine refuses more, and clients hold them back.
const SessionWindow = 1024

// Script is one file of a deploy. Name is the script's name without a path.
type Script struct {
	Name   string
	Source string
}

func appendHead(b []byte, n int, h Head) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, n), uint64(h.Kind), h.Session, h.Serial)
}

// AppendCall appends a call. args is an encoded msgpack array; nil means no
// arguments. If it is empty and not nil, the caller appends the array.
func AppendCall(b []byte, session, serial uint64, object, method string, args []byte) []byte {
	b = appendHead(b, 6, Head{Kind: Call, Session: session, Serial: serial})
	b = codec.AppendString(b, object)
	b = codec.AppendString(b, method)
	return appendArgs(b, args)
}

func appendArgs(b, args []byte) []byte {
	if args == nil {
		return codec.AppendArrayLen(b, 0)
	}
	return append(b, args...)
}

// AppendDeploy appends a deploy of scripts.
func AppendDeploy(b []byte, session, serial uint64, scripts []Script) []byte {
	return appendScripts(appendHead(b, 4, Head{Kind: Deploy, Session: session, Serial: serial}), scripts)
}

// AppendStartup appends a deploy of the scripts that a node was started with.
func AppendStartup(b []byte, node string, scripts []Script) []byte {
	return codec.AppendString(appendScripts(appendHead(b, lengths[Startup], Head{Kind: Startup}), scripts), node)
}

func appendScripts(b []byte, scripts []Script) []byte {
	b = codec.AppendArrayLen(b, len(scripts))
	for _, s := range scripts {
		b = codec.AppendString(codec.AppendArrayLen(b, 2), s.Name)
		b = codec.AppendString(b, s.Source)
	}
	return b
}

// AppendCreate appends the creation of an object with the methods of another.
func AppendCreate(b []byte, session, serial uint64, object, prototype string) []byte {
	b = appendHead(b, 5, Head{Kind: Create, Session: session, Serial: serial})
	b = codec.AppendString(b, object)
	return codec.AppendString(b, prototype)
}

// AppendDrop appends the removal of an object and its state.
func AppendDrop(b []byte, session, serial uint64, object string) []byte {
	b = appendHead(b, 4, Head{Kind: Drop, Session: session, Serial: serial})
	return codec.AppendString(b, object)
}

// AppendSetting appends the change of a replicated setting.
func AppendSetting(b []byte, session, serial uint64, name string, value float64) []byte {
	b = appendHead(b, 5, Head{Kind: Setting, Session: session, Serial: serial})
	b = codec.AppendString(b, name)
	return codec.AppendNumber(b, value)
}

// AppendSetUser appends the change of a user; nil keys remove it.
func AppendSetUser(b []byte, session, serial uint64, name string, public, node []byte, rights []string) []byte {
	b = appendHead(b, lengths[SetUser], Head{Kind: SetUser, Session: session, Serial: serial})
	b = codec.AppendBytes(codec.AppendBytes(codec.AppendString(b, name), public), node)
	return appendStrings(b, rights)
}

func appendStrings(b []byte, texts []string) []byte {
	b = codec.AppendArrayLen(b, len(texts))
	for _, s := range texts {
		b = codec.AppendString(b, s)
	}
	return b
}

// AppendTick appends a tick.
func AppendTick(b []byte) []byte { return appendHead(b, 3, Head{Kind: Tick}) }

// AppendOpen appends the opening of a session.
func AppendOpen(b []byte) []byte { return appendHead(b, 3, Head{Kind: Open}) }

// CanBeIn tells whether a command can be made one of a session: it is one that a client
// sends, and in no session yet.
func (h Head) CanBeIn() bool { return !h.In && h.Session == 0 && h.Kind != Tick && h.Kind != Open }

// HeadBytesMax is the most that AppendHeadIn appends.
const HeadBytesMax = 1 + 1 + 3*9

// AppendHeadIn appends the head of a command of a session. The fields that Split returns
// are to follow.
func AppendHeadIn(b []byte, kind Kind, session, serial, acked uint64) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, lengths[kind]+1), uint64(kind), session, serial, acked)
}

// AppendIn appends an encoded command as one of a session; see Head.CanBeIn.
func AppendIn(b, cmd []byte, session, serial, acked uint64) []byte {
	h, fields, err := Split(cmd)
	if err != nil || h.In {
		panic(fmt.Sprintf("command: AppendIn of %x: %v", cmd[:min(len(cmd), 32)], err))
	}
	return append(AppendHeadIn(b, h.Kind, session, serial, acked), fields...)
}

// lengths of the command arrays by kind, for commands in no session.
var lengths = [...]int{Call: 6, Deploy: 4, Create: 5, Drop: 4, Setting: 5, Tick: 3, Open: 3, SetUser: 7, Startup: 5, Timers: 5, Replace: 5}

// DecodeHead reads the head of a command; d is left at the field after it.
func DecodeHead(d *codec.Decoder) (Head, error) {
	r := d.Reader()
	n, k := r.Len(), r.Uint()
	if r.Err() != nil {
		return Head{}, r.Err()
	}
	if k >= uint64(len(lengths)) || lengths[k] == 0 || lengths[k] != n && (lengths[k] != n-1 || Kind(k) == Tick || Kind(k) == Open) {
		return Head{}, fmt.Errorf("command kind %d with %d fields: %w", k, n, codec.ErrType)
	}
	h := Head{Kind: Kind(k), In: lengths[k] != n, Session: r.Uint(), Serial: r.Uint()}
	if h.In {
		h.Acked = r.Uint()
	}
	return h, r.Err()
}

// Split returns the head of a command and the encoded fields behind it.
func Split(cmd []byte) (h Head, fields []byte, err error) {
	d := codec.NewDecoder(cmd)
	if h, err = DecodeHead(&d); err != nil {
		return Head{}, nil, err
	}
	return h, cmd[d.Offset():], nil
}

// queryLengths of the arrays by kind. A Describe may have one field more.
var queryLengths = [...]int{Query: 4, Get: 3, Describe: 1, Settings: 1, Explain: 4, Keys: 4, Users: 1, ListTimers: 1, ListMigrations: 1, Cancel: 2, Page: 10, CloseCursor: 2, Catalog: 5, ExplainAs: 5, Deployments: 2}

// DecodeQueryKind reads the kind of a query and checks its number of fields; d is left at
// the field after the kind.
func DecodeQueryKind(d *codec.Decoder) (QueryKind, error) {
	r := d.Reader()
	n, k := r.Len(), r.Uint()
	if r.Err() != nil {
		return 0, fmt.Errorf("unreadable query: %w", r.Err())
	}
	if n == 0 || k >= uint64(len(queryLengths)) || n != queryLengths[k] && (n != 2 || QueryKind(k) != Describe) {
		return 0, fmt.Errorf("query kind %d with %d fields", k, n)
	}
	return QueryKind(k), nil
}

// AppendQuery appends a call of a query method; args as for AppendCall.
func AppendQuery(b []byte, object, method string, args []byte) []byte {
	return appendQuestion(b, Query, object, method, args)
}

func appendQuestion(b []byte, kind QueryKind, object, method string, args []byte) []byte {
	b = codec.AppendUint(codec.AppendArrayLen(b, 4), uint64(kind))
	b = codec.AppendString(codec.AppendString(b, object), method)
	return appendArgs(b, args)
}

// AppendGet appends a read of a path; keys is an encoded msgpack array of keys,
// nil for the object itself.
func AppendGet(b []byte, object string, keys []byte) []byte {
	b = codec.AppendArrayLen(b, 3)
	b = codec.AppendUint(b, uint64(Get))
	b = codec.AppendString(b, object)
	return appendArgs(b, keys)
}

// AppendDescribe appends a question for the description of all objects.
func AppendDescribe(b []byte) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, 1), uint64(Describe))
}

// AppendDescribeSince appends the same question for a caller that has the answer as of an
// index, not 0: there are no values if nothing has changed since.
func AppendDescribeSince(b []byte, index uint64) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 2), uint64(Describe), index)
}

// AppendCancel appends the cancellation of a query, by the id of its request.
func AppendCancel(b []byte, request uint64) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 2), uint64(Cancel), request)
}

// DecodeCancel returns the request of a cancellation; ok says whether query is one.
func DecodeCancel(query []byte) (request uint64, ok bool) {
	if len(query) < 2 || query[1] != byte(Cancel) {
		return 0, false
	}
	r := codec.NewReader(query[2:])
	request = r.Uint()
	return request, r.End() == nil
}

// AppendSettings appends a question for the replicated settings.
func AppendSettings(b []byte) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, 1), uint64(Settings))
}

// AppendUsers appends a question for those who may log in.
func AppendUsers(b []byte) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, 1), uint64(Users))
}

// The data of a log entry that carries commands: a batch.
//
//	[version 1, clock in ms, seed, n] followed by n binaries, one command each
const (
	batchVersion = 1
	// BatchHeadBytesMax is the most that AppendBatchHead appends.
	BatchHeadBytesMax = 1 + 1 + 9 + 9 + 5
)

// BatchHead says when the leader made the batch, and seeds its randomness.
type BatchHead struct {
	Clock int64  // leader's clock, milliseconds since 1970; the log clock is the highest seen so far
	Seed  uint64 // drawn by the leader
	Count int    // number of commands; equals the entry's Span
}

// AppendBatchHead appends the head of a batch; AppendBytes of each command is to
// follow.
func AppendBatchHead(b []byte, h BatchHead) []byte {
	b = codec.AppendArrayLen(b, 4)
	b = codec.AppendUint(b, batchVersion)
	b = codec.AppendInt(b, h.Clock)
	return codec.AppendUints(b, h.Seed, uint64(h.Count))
}

// clockMax is far in the future, and what the machine adds to it is still a whole number in
// a float64.
const clockMax = 1 << 50

// DecodeBatchHead reads the head of a batch.
func DecodeBatchHead(d *codec.Decoder) (BatchHead, error) {
	r := d.Reader()
	r.Array(4)
	if v := r.Uint(); v != batchVersion {
		r.Refuse(fmt.Errorf("batch version %d, this machine reads %d", v, batchVersion))
	}
	h := BatchHead{Clock: r.Int(), Seed: r.Uint()}
	if h.Clock > clockMax {
		r.Refuse(fmt.Errorf("clock %d: %w", h.Clock, codec.ErrRange))
	}
	n := r.Uint()
	if n > uint64(d.Left()) {
		r.Refuse(codec.ErrTruncated)
	}
	h.Count = int(n)
	return h, r.Err()
}

// Upgrade raises the version of the machine: [8, version]. A leader proposes it
// once every member's build runs that version, as one that doesn't has to stop.
// DecodeHead doesn't read it, so what clients send can't be one.
const Upgrade Kind = 8

// AppendUpgrade appends an upgrade.
func AppendUpgrade(b []byte, version int) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 2), uint64(Upgrade), uint64(version))
}

// DecodeUpgrade returns the version of an upgrade; ok says whether cmd is one.
func DecodeUpgrade(cmd []byte) (version int, ok bool) {
	r := codec.NewReader(cmd)
	r.Array(2)
	r.UintIn("kind", uint64(Upgrade), uint64(Upgrade))
	version = int(r.UintIn("version", 1, math.MaxInt32))
	return version, r.End() == nil
}

// By is a command with the login of the user who sent it: [10, login, command binary].
// The leader writes it, with the login that the user's node has put into the request.
// DecodeHead doesn't read it, so that nobody can send one under another name. A command
// without it is of a member, or of somebody with the cluster's key.
const By Kind = 10

// UserOf is the name in a login, which access.User.Login has made.
func UserOf(login string) string {
	name, _, _ := strings.Cut(login, ":")
	return name
}

// AppendBy appends a command of a user.
func AppendBy(b []byte, login string, cmd []byte) []byte {
	b = slices.Grow(b, 16+len(login)+len(cmd))
	b = codec.AppendUint(codec.AppendArrayLen(b, 3), uint64(By))
	return codec.AppendBytes(codec.AppendString(b, login), cmd)
}

// DecodeBy splits a command of the log into its user's login, empty if it is of none,
// and what the user sent.
func DecodeBy(cmd []byte) (login string, inner []byte) {
	if len(cmd) < 2 || cmd[1] != byte(By) {
		return "", cmd
	}
	r := codec.NewReader(cmd)
	r.Array(3)
	r.Uint()
	login, inner = r.String(), r.Binary()
	if r.End() != nil || login == "" {
		return "", cmd // DecodeHead says what is wrong
	}
	return login, inner
}
