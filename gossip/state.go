package gossip

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// BootstrapState is the part of a Bootstrap that must survive restarts.
type BootstrapState struct {
	Generation uint32
	Promise    string             // 32 hex digits, or empty if there is no promise in this generation
	Config     raft.Configuration // the promised set of initial voters

	Seats Seats  // of all clusters that this node has heard of
	Heard string // the ID of the first of them
}

// The versions of an encoded BootstrapState. The first serves a node that has heard of no cluster.
const (
	stateVersion      = 1
	stateVersionHeard = 2
)

// Encode returns the encoding of s for storage.
func (s BootstrapState) Encode() []byte {
	b := codec.AppendUints(codec.AppendArrayLen(nil, 4), stateVersion)
	if s.Heard != "" {
		b = codec.AppendUints(codec.AppendArrayLen(nil, 7), stateVersionHeard)
	}
	b = codec.AppendUint(b, uint64(s.Generation))
	b = appendConfig(codec.AppendString(b, s.Promise), s.Config)
	if s.Heard != "" {
		b = codec.AppendBytes(codec.AppendString(b, s.Heard), []byte(s.Seats))
		b = codec.AppendUint(b, s.heardSum())
	}
	return b
}

func (s BootstrapState) heardSum() uint64 {
	return uint64(crc32.ChecksumIEEE([]byte(s.Heard + string(s.Seats))))
}

// Check returns an error if the fields of s contradict each other, which means that the
// stored state is corrupt. The promise serves as the checksum of the generation and the voters.
func (s BootstrapState) Check() error {
	if (s.Promise != "" || len(s.Config.Members) > 0) && s.Promise != setHash(s.Generation, s.Config) {
		return errors.New("the promise does not match the initial voters")
	}
	return nil
}

// DecodeState decodes the output of BootstrapState.Encode.
func DecodeState(b []byte) (BootstrapState, error) {
	r := codec.NewReader(b)
	values := r.Len()
	hasHeard := r.UintIn("version", stateVersion, stateVersionHeard) == stateVersionHeard
	if (hasHeard && values != 7) || (!hasHeard && values != 4) {
		r.Refuse(fmt.Errorf("%d values: %w", values, codec.ErrRange))
	}
	s := BootstrapState{Generation: uint32(r.UintIn("generation", 0, math.MaxUint32)), Promise: r.String()}
	s.Config.Members = codec.List(&r, func(r *codec.Reader) raft.Member {
		r.Array(3)
		return raft.Member{ID: raft.ID(r.Uint()), Role: raft.Voter, Name: r.String(), Addr: r.String()}
	})
	if hasHeard {
		s.Heard = r.String()
		s.Seats = Seats(r.Bytes())
		if r.Uint() != s.heardSum() {
			r.Refuse(errors.New("checksum mismatch"))
		}
	}
	if err := r.End(); err != nil {
		return BootstrapState{}, fmt.Errorf("gossip: stored bootstrap state: %w", err)
	}
	return s, nil
}
