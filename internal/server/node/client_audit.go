package node

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/stable"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// auditTextMax bounds the length of a client-supplied field in an audit line.
const auditTextMax = 256

// audited is a Replier that logs the outcome of an administrative request.
type audited struct {
	replica.Replier
	log        *slog.Logger
	successLog *slog.Logger
	attrs      []any
	loadStep   command.LoadStep // 0 for other requests
}

// audit returns a Replier that logs the request's outcome. A success bypasses the log's rate
// limit, unless the request is of a kind that applications may send as often as calls.
func (c *clientConn) audit(req *wire.Request) replica.Replier {
	n := c.node
	a := &audited{Replier: unaudited{c}, log: n.log, successLog: n.log, attrs: c.auditAttrs(req)}
	if kind := what(req); kind != "create" && kind != "drop" && kind != "exec" {
		a.successLog = n.cfg.Logger.With("node", n.cfg.Name)
	}
	if head, _ := req.ReadHead(); head.Command == command.Load {
		fields := codec.NewReader(req.Payload[head.Bytes:])
		a.loadStep = command.LoadStep(fields.Uint())
	}
	return a
}

// omits reports whether an outcome gets no line. A load gets one for the step that ends it.
func (a *audited) omits(code command.Code) bool {
	switch a.loadStep {
	case command.LoadBegin:
		return code == command.CodeOK || code.Repeatable()
	case command.LoadPage:
		return code == command.CodeOK || code.Repeatable() || code == command.CodeNotFound
	case command.LoadCommit:
		return code.Repeatable()
	case command.LoadAbort:
		return code != command.CodeOK
	}
	return false
}

func (c *clientConn) auditAttrs(req *wire.Request) []any {
	attrs := appendSender([]any{"what", what(req)}, c.user.Name, req.As)
	return append(attrs, "from", c.conn.RemoteAddr(), "target", clipAudit(c.node.auditTarget(req)))
}

// appendSender appends the log attributes for a user and the name that it acts for, if any.
func appendSender(attrs []any, user, acting string) []any {
	if acting == "" {
		return append(attrs, "user", user)
	}
	return append(attrs, "user", user, "as", acting)
}

func (a *audited) Reply(id uint64, result []byte) {
	d := codec.NewDecoder(result)
	switch res, err := command.DecodeResult(&d); {
	case err != nil, a.omits(res.Code):
	case res.Code == command.CodeOK:
		a.successLog.Info("administration", append(a.attrs, "outcome", "ok", "index", res.Index)...)
	default:
		a.log.Info("administration", append(a.attrs, "outcome", res.Code.String(), "err", clipAudit(res.Message))...)
	}
	a.Replier.Reply(id, result)
}

func clipAudit(text string) string { return stable.Shortened(text, auditTextMax) }

// auditTarget describes a request's target. It never includes source code, arguments or key
// material. For a malformed request it returns as much as could be decoded.
func (n *Node) auditTarget(req *wire.Request) string {
	head, err := req.ReadHead()
	if err != nil {
		return ""
	}
	fields := codec.NewReader(req.Payload[head.Bytes:])
	switch req.Op {
	case wire.OpPropose, wire.OpDeploy:
		return commandTarget(head.Command, &fields)
	case wire.OpMember:
		change, _ := wire.DecodeMemberChange(req.Payload)
		return strings.Join(append(n.membersAs("promote", change.Promote), n.membersAs("remove", change.Remove)...), ", ")
	case wire.OpTransfer:
		if id, _ := wire.DecodeTransfer(req.Payload); id != 0 {
			return n.nameOf(id)
		}
		return "any voter"
	case wire.OpSnapshot, wire.OpBackup:
		return n.cfg.Name
	case wire.OpHold:
		return "all commands"
	}
	need, _ := needOf(req)
	return need.Object
}

func (n *Node) membersAs(verb string, ids []raft.ID) (texts []string) {
	for _, id := range ids[:min(len(ids), auditTextMax)] {
		texts = append(texts, fmt.Sprintf("%s %s (%s)", verb, n.nameOf(id), id))
	}
	return texts
}

func commandTarget(kind command.Kind, fields *codec.Reader) string {
	list := func(next func() string) string {
		var items []string
		for range min(fields.Len(), auditTextMax) {
			items = append(items, clipAudit(next()))
		}
		return strings.Join(items, " ")
	}
	if kind == command.Timers {
		return command.TimerAction(fields.Uint()).Text(fields.Uint())
	}
	if kind == command.TimersAfter {
		return command.TimerAction(fields.Uint()).PageText(fields.Uint())
	}
	if kind == command.Exec { // the source may contain data; 'syncsh log cat' shows it at the logged index
		return fmt.Sprintf("%d bytes of Lua", len(fields.Bytes()))
	}
	if kind == command.DropAll {
		return list(fields.String)
	}
	if kind == command.Load {
		switch step, _ := command.LoadStep(fields.Uint()), fields.Uint(); step {
		case command.LoadBegin:
			return strings.Join(command.ReadLoadPlan(fields).Names(), " ")
		case command.LoadCommit:
			return list(fields.String)
		case command.LoadAbort:
			return "(aborted)"
		}
		return "(a page)"
	}
	if kind.Deploys() {
		return list(func() string {
			fields.Array(2)
			name := fields.String()
			fields.Raw()
			return name
		})
	}
	name := clipAudit(fields.String())
	switch kind {
	case command.Call:
		return name + ":" + fields.String()
	case command.Create:
		return name + " as " + fields.String()
	case command.Setting:
		return name + "=" + strconv.FormatFloat(fields.Number(), 'f', -1, 64)
	case command.SetUser:
		public := fields.Bytes()
		_ = fields.Bytes()
		rights := list(fields.String)
		switch {
		case len(public) > 0:
			return "set " + name + ": " + rights
		case rights != "":
			return "permit " + name + ": " + rights
		}
		return "remove " + name
	}
	return name
}
