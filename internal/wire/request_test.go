package wire

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestRequestWithAName(t *testing.T) {
	want := Request{ID: 9, Op: OpQuery, Payload: []byte("query"), As: "shop:anna"}
	frame := AppendRequest(nil, want)
	if got, err := DecodeRequest(frame); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	empty := append(bytes.TrimSuffix(bytes.Clone(frame), []byte("\xa9shop:anna")), 0xa0)
	for _, bad := range [][]byte{empty, frame[:len(frame)-1], AppendRequest(nil, Request{Op: OpQuery, As: strings.Repeat("a", 257)})} {
		if got, err := DecodeRequest(bad); err == nil {
			t.Errorf("%q was read as %+v", bad, got)
		}
	}

	want.Login = "app:00"
	forward := PeerMessage{Forward: &want}
	if got, err := DecodePeer(AppendPeer(nil, forward)); err != nil || !reflect.DeepEqual(*got.Forward, want) {
		t.Errorf("got %+v, %v", got.Forward, err)
	}
}

// The flag of a final attempt combines with any mode.
func TestFinalAttempt(t *testing.T) {
	for _, mode := range []Mode{Linearizable, Timed, Bounded(time.Second)} {
		want := Request{ID: 9, Op: OpPropose, Final: true, Mode: mode, Payload: []byte("call")}
		if got, err := DecodeRequest(AppendRequest(nil, want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v", got, err)
		}
		got, err := DecodePeer(AppendPeer(nil, PeerMessage{Forward: &want}))
		if err != nil || !got.Forward.Final || got.Forward.Mode != mode {
			t.Errorf("forwarded: got %+v, %v", got.Forward, err)
		}
	}
	if got, err := DecodeRequest(AppendRequest(nil, Request{Op: OpQuery, Final: true})); err == nil {
		t.Errorf("a final query was read as %+v", got)
	}
}

// A deploy's codes to ignore follow the name to act for, which may then be empty.
func TestRequestWithCodesToIgnore(t *testing.T) {
	for _, as := range []string{"", "shop:anna"} {
		want := Request{ID: 9, Op: OpDeploy, Payload: []byte("deploy"), As: as, Ignore: "no-migrate,broken-call"}
		if got, err := DecodeRequest(AppendRequest(nil, want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v", got, err)
		}
		if got, err := DecodePeer(AppendPeer(nil, PeerMessage{Forward: &want})); err != nil || !reflect.DeepEqual(*got.Forward, want) {
			t.Errorf("forwarded: got %+v, %v", got.Forward, err)
		}
	}
	for _, bad := range []Request{{Op: OpQuery, Ignore: "no-migrate"}, {Op: OpDeploy, Ignore: strings.Repeat("a", 4097)}} {
		if _, err := DecodeRequest(AppendRequest(nil, bad)); err == nil {
			t.Errorf("a %v with %d bytes of codes was accepted", bad.Op, len(bad.Ignore))
		}
	}
}
