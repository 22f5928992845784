package wire

import (
	"cmp"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// FrameType tells the type of a frame without reading the rest.
func FrameType(frame []byte) (uint64, error) {
	d := codec.NewDecoder(frame)
	if _, err := d.ArrayLen(); err != nil {
		return 0, err
	}
	return d.Uint()
}

// appendFrameHead appends the head of a frame of n values with its type.
func appendFrameHead(b []byte, n int, frameType uint64) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, n), frameType)
}

// openFrame reads the head of a frame that must be of this type and length.
func openFrame(r *codec.Reader, n int, frameType uint64) {
	r.Array(n)
	if got := r.Uint(); got != frameType {
		r.Refuse(fmt.Errorf("frame type %d, expected %d: %w", got, frameType, codec.ErrType))
	}
}

// AppendHello appends a client's first frame; name is for people.
func AppendHello(b []byte, name string) []byte {
	b = appendVersions(appendFrameHead(b, 4, FrameHello), Spoken())
	return codec.AppendString(b, name)
}

// DecodeHello reads what AppendHello wrote. The versions are not checked.
func DecodeHello(frame []byte) (theirs Versions, name string, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 4, FrameHello)
	theirs, name = readVersions(&r), r.StringMax(NameBytesMax)
	return theirs, name, r.End()
}

// AppendWelcome appends a node's answer to a Hello.
func AppendWelcome(b []byte, w Welcome) []byte {
	b = appendFrameHead(b, 7, FrameWelcome)
	b = codec.AppendUint(b, uint64(w.Version))
	b = codec.AppendString(b, w.Cluster)
	b = codec.AppendString(b, w.NodeName)
	b = codec.AppendUint(b, uint64(w.NodeID))
	return codec.AppendUint(codec.AppendString(b, w.Build), w.Run)
}

// DecodeWelcome reads what AppendWelcome wrote. The version is not checked.
func DecodeWelcome(frame []byte) (Welcome, error) {
	r := codec.NewReader(frame)
	openFrame(&r, 7, FrameWelcome)
	w := Welcome{
		Version: readVersion(&r), Cluster: r.StringMax(NameBytesMax), NodeName: r.StringMax(NameBytesMax),
		NodeID: raft.ID(r.Uint()), Build: r.StringMax(NameBytesMax), Run: r.Uint(),
	}
	return w, r.End()
}

// AppendRefuse appends the last frame of a connection that is not wanted.
func AppendRefuse(b []byte, why Refusal) []byte {
	return codec.AppendString(codec.AppendUint(appendFrameHead(b, 3, FrameRefuse), why.Reason), why.Text)
}

// DecodeRefuse reads what AppendRefuse wrote.
func DecodeRefuse(frame []byte) (why Refusal, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 3, FrameRefuse)
	why = Refusal{r.Uint(), r.String()}
	return why, r.End()
}

// AppendRequest appends a client's request; its user is known from the connection.
func AppendRequest(b []byte, r Request) []byte { return AppendSplitRequest(b, r, nil) }

// AppendSplitRequest appends a request whose payload is head followed by r.Payload.
func AppendSplitRequest(b []byte, r Request, head []byte) []byte {
	return appendRequest(appendFrameHead(b, 6, FrameRequest), r, head)
}

func appendRequest(b []byte, r Request, head []byte) []byte {
	b = codec.AppendUints(b, r.ID, uint64(r.Op), uint64(r.Mode), uint64(r.TimeoutMs))
	b = codec.AppendBytesLen(b, len(head)+len(r.Payload))
	return append(append(b, head...), r.Payload...)
}

// DecodeRequest reads what AppendRequest wrote. Payload aliases the frame and is
// checked by whom it is for.
func DecodeRequest(frame []byte) (Request, error) {
	r := codec.NewReader(frame)
	openFrame(&r, 6, FrameRequest)
	q := readRequest(&r)
	return q, r.End()
}

func readRequest(r *codec.Reader) Request {
	q := Request{
		ID: r.Uint(), Op: Op(r.UintIn("operation", uint64(OpPropose), uint64(opMax))), Mode: Mode(r.Uint()),
		TimeoutMs: uint32(r.UintIn("timeout", 0, math.MaxUint32)), Payload: r.Binary(),
	}
	if !q.Mode.valid(q.Op) {
		r.Refuse(fmt.Errorf("request mode %d: %w", q.Mode, codec.ErrRange))
	}
	return q
}

// AppendReply appends the answer to a request; result is an encoded
// command.Result.
func AppendReply(b []byte, id uint64, result []byte) []byte {
	return appendReply(b, FrameReply, id, result)
}

func appendReply(b []byte, frameType, id uint64, result []byte) []byte {
	b = appendFrameHead(b, 3, frameType)
	b = codec.AppendUint(b, id)
	return append(b, result...)
}

// DecodeReply reads what AppendReply wrote; the result aliases the frame.
func DecodeReply(frame []byte) (id uint64, result command.Result, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 3, FrameReply)
	id = r.Uint()
	result = command.ReadResult(&r)
	return id, result, r.End()
}

// AppendMemberChange appends the payload of an OpMember: learners that are to vote, and
// members that go. A client adds nobody.
func AppendMemberChange(b []byte, promote, remove []raft.ID) []byte {
	b = codec.AppendArrayLen(b, 2)
	for _, ids := range [][]raft.ID{promote, remove} {
		b = codec.AppendArrayLen(b, len(ids))
		for _, id := range ids {
			b = codec.AppendUint(b, uint64(id))
		}
	}
	return b
}

// DecodeMemberChange reads what AppendMemberChange wrote.
func DecodeMemberChange(payload []byte) (change raft.ConfigChange, err error) {
	r := codec.NewReader(payload)
	r.Array(2)
	id := func(r *codec.Reader) raft.ID { return raft.ID(r.UintIn("member id", 1, math.MaxUint64)) }
	change.Promote, change.Remove = codec.List(&r, id), codec.List(&r, id)
	return change, r.End()
}

// AppendTransfer appends the payload of an OpTransfer; id 0 leaves the choice to
// the leader.
func AppendTransfer(b []byte, id raft.ID) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, 1), uint64(id))
}

// DecodeTransfer reads what AppendTransfer wrote.
func DecodeTransfer(payload []byte) (raft.ID, error) {
	r := codec.NewReader(payload)
	r.Array(1)
	id := raft.ID(r.Uint())
	return id, r.End()
}

// EncodeNodeStatus gives the binary that answers OpStatus.
func EncodeNodeStatus(s *NodeStatus) ([]byte, error) { return msgpack.Marshal(s) }

// DecodeStatusValues reads the values of an answer to OpStatus: that binary alone.
// Fields it does not know are skipped, so a newer node may say more.
func DecodeStatusValues(values []byte) (*NodeStatus, error) {
	r := codec.NewReader(values)
	r.Array(1)
	b := r.Bytes()
	inner := codec.NewReader(b)
	inner.Raw() // bounded before the reflecting decoder sees it
	if err := cmp.Or(r.End(), inner.End()); err != nil {
		return nil, err
	}
	s := new(NodeStatus)
	if err := msgpack.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("node status: %w", err)
	}
	return s, nil
}
