package wire

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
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
	if forward.Since() != ActingSince {
		t.Errorf("the request would be forwarded to a node with protocol %d", forward.Since())
	}
}
