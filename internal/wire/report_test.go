package wire

import "testing"

// A report of low memory keeps its flag, and its rooms.
func TestReportOfLowMemory(t *testing.T) {
	sent := PeerMessage{Report: &Report{Memory: 1 << 30, Watched: true, LowMemory: true, Rooms: 8}}
	got, err := DecodePeer(AppendPeer(nil, sent))
	if err != nil || *got.Report != *sent.Report {
		t.Errorf("got %+v and the error %v, want %+v", got.Report, err, sent.Report)
	}
}
