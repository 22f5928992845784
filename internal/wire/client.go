package wire

import (
	"cmp"
	"fmt"
	"math"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/raft"
)

// FrameType returns the type of a frame without decoding the rest.
func FrameType(frame []byte) (uint64, error) {
	d := codec.NewDecoder(frame)
	if _, err := d.ArrayLen(); err != nil {
		return 0, err
	}
	return d.Uint()
}

func appendFrameHead(b []byte, n int, frameType uint64) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, n), frameType)
}

// openFrame reads a frame's header. It records an error in r unless the frame has n values
// and the given type.
func openFrame(r *codec.Reader, n int, frameType uint64) {
	r.Array(n)
	if got := r.Uint(); got != frameType {
		r.Refuse(fmt.Errorf("frame type %d, expected %d: %w", got, frameType, codec.ErrType))
	}
}

// AppendHello appends a client's first frame. The name is only informational.
func AppendHello(b []byte, name string) []byte {
	b = appendVersions(appendFrameHead(b, 4, FrameHello), Spoken())
	return codec.AppendString(b, name)
}

// DecodeHello decodes a Hello frame. It does not check the versions.
func DecodeHello(frame []byte) (theirs Versions, name string, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 4, FrameHello)
	theirs, name = readVersions(&r), r.StringMax(NameBytesMax)
	return theirs, name, r.End()
}

// AppendWelcome appends a node's response to a Hello.
func AppendWelcome(b []byte, w Welcome) []byte {
	b = appendFrameHead(b, 7, FrameWelcome)
	b = codec.AppendUint(b, uint64(w.Version))
	b = codec.AppendString(b, w.Cluster)
	b = codec.AppendString(b, w.NodeName)
	b = codec.AppendUint(b, uint64(w.NodeID))
	return codec.AppendUint(codec.AppendString(b, w.Build), w.Run)
}

// DecodeWelcome decodes a Welcome frame. It does not check the version.
func DecodeWelcome(frame []byte) (Welcome, error) {
	r := codec.NewReader(frame)
	openFrame(&r, 7, FrameWelcome)
	w := Welcome{
		Version: readVersion(&r), Cluster: r.StringMax(NameBytesMax), NodeName: r.StringMax(NameBytesMax),
		NodeID: raft.ID(r.Uint()), Build: r.StringMax(NameBytesMax), Run: r.Uint(),
	}
	return w, r.End()
}

// AppendRefuse appends the last frame of a rejected connection.
func AppendRefuse(b []byte, why Refusal) []byte {
	return codec.AppendString(codec.AppendUint(appendFrameHead(b, 3, FrameRefuse), why.Reason), why.Text)
}

func DecodeRefuse(frame []byte) (why Refusal, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 3, FrameRefuse)
	why = Refusal{r.Uint(), r.String()}
	return why, r.End()
}

// AppendRequest appends a request frame. It omits Login, as the node already knows it.
func AppendRequest(b []byte, r Request) []byte { return AppendSplitRequest(b, r, nil) }

// AppendSplitRequest appends a request whose payload is head followed by r.Payload.
func AppendSplitRequest(b []byte, r Request, head []byte) []byte {
	return appendRequest(appendFrameHead(b, r.frameValueCount(6), FrameRequest), r, head)
}

// frameValueCount returns the number of values in a frame that carries r. baseCount is the number
// of values without the optional last ones, r.As and r.Ignore.
func (r *Request) frameValueCount(baseCount int) int {
	switch {
	case r.Ignore != "":
		return baseCount + 2
	case r.As != "":
		return baseCount + 1
	}
	return baseCount
}

// openRequest is like openFrame for a frame that carries a request. It returns the number of
// optional values that follow the usual baseCount ones.
func openRequest(r *codec.Reader, baseCount int, frameType uint64) (optional int) {
	ahead := *r
	optional = min(max(ahead.Len()-baseCount, 0), 2)
	openFrame(r, baseCount+optional, frameType)
	return optional
}

func appendRequest(b []byte, r Request, head []byte) []byte {
	if r.Final {
		r.Mode |= finalBit
	}
	b = codec.AppendUints(b, r.ID, uint64(r.Op), uint64(r.Mode), uint64(r.TimeoutMs))
	b = codec.AppendBytesLen(b, len(head)+len(r.Payload))
	b = append(append(b, head...), r.Payload...)
	if r.As != "" || r.Ignore != "" {
		b = codec.AppendString(b, r.As)
	}
	if r.Ignore != "" {
		b = codec.AppendString(b, r.Ignore)
	}
	return b
}

// DecodeRequest decodes a Request frame. Payload aliases the frame and is not validated.
func DecodeRequest(frame []byte) (Request, error) {
	r := codec.NewReader(frame)
	q := readRequest(&r, openRequest(&r, 6, FrameRequest))
	return q, r.End()
}

func readRequest(r *codec.Reader, optional int) Request {
	q := Request{
		ID: r.Uint(), Op: Op(r.UintIn("operation", uint64(OpPropose), uint64(opMax))), Mode: Mode(r.Uint()),
		TimeoutMs: uint32(r.UintIn("timeout", 0, math.MaxUint32)), Payload: r.Binary(),
	}
	if q.Op == OpPropose && q.Mode&finalBit != 0 {
		q.Mode, q.Final = q.Mode&^finalBit, true
	}
	if !q.Mode.valid(q.Op) {
		r.Refuse(fmt.Errorf("invalid request mode %d: %w", q.Mode, codec.ErrRange))
	}
	switch optional {
	case 1:
		if q.As = r.StringMax(command.ActingBytesMax); q.As == "" {
			r.Refuse(fmt.Errorf("the name to act for is empty: %w", codec.ErrRange))
		}
	case 2:
		q.As = r.StringMax(command.ActingBytesMax)
		if q.Ignore = r.StringMax(diag.JoinedBytesMax); q.Ignore == "" || q.Op != OpDeploy {
			r.Refuse(fmt.Errorf("the codes to ignore are empty, or not those of a deploy: %w", codec.ErrRange))
		}
	}
	return q
}

// AppendReply appends the response to a request. result is an encoded command.Result.
func AppendReply(b []byte, id uint64, result []byte) []byte {
	return appendReply(b, FrameReply, id, result)
}

func appendReply(b []byte, frameType, id uint64, result []byte) []byte {
	b = appendFrameHead(b, 3, frameType)
	b = codec.AppendUint(b, id)
	return append(b, result...)
}

// DecodeReply decodes a Reply frame. The result aliases the frame.
func DecodeReply(frame []byte) (id uint64, result command.Result, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 3, FrameReply)
	id = r.Uint()
	result = command.ReadResult(&r)
	return id, result, r.End()
}

// AppendMemberChange appends the payload of an OpMember: the learners to promote and the
// members to remove. Clients cannot add members.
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

func DecodeMemberChange(payload []byte) (change raft.ConfigChange, err error) {
	r := codec.NewReader(payload)
	r.Array(2)
	id := func(r *codec.Reader) raft.ID { return raft.ID(r.UintIn("member id", 1, math.MaxUint64)) }
	change.Promote, change.Remove = codec.List(&r, id), codec.List(&r, id)
	return change, r.End()
}

// AppendTransfer appends the payload of an OpTransfer. If id is 0, the leader chooses.
func AppendTransfer(b []byte, id raft.ID) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, 1), uint64(id))
}

func DecodeTransfer(payload []byte) (raft.ID, error) {
	r := codec.NewReader(payload)
	r.Array(1)
	id := raft.ID(r.Uint())
	return id, r.End()
}

func EncodeNodeStatus(s *NodeStatus) ([]byte, error) { return marshal(s) }

// DecodeStatusValues decodes the response to an OpStatus. It skips unknown fields, so that
// newer nodes can add fields.
func DecodeStatusValues(values []byte) (*NodeStatus, error) {
	r := codec.NewReader(values)
	r.Array(1)
	b := r.Bytes()
	inner := codec.NewReader(b)
	inner.Raw() // check lengths and depth before the reflection-based decoder runs
	if err := cmp.Or(r.End(), inner.End()); err != nil {
		return nil, err
	}
	s := new(NodeStatus)
	if err := unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("node status: %w", err)
	}
	return s, nil
}
