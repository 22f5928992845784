package wire

import "testing"

// A report of low memory keeps its flag, and is not sent to a peer that would reject it.
func TestReportOfLowMemory(t *testing.T) {
	sent := PeerMessage{Report: &Report{Memory: 1 << 30, Watched: true, LowMemory: true}}
	got, err := DecodePeer(AppendPeer(nil, sent))
	if err != nil || *got.Report != *sent.Report {
		t.Errorf("got %+v and the error %v, want %+v", got.Report, err, sent.Report)
	}
	if since := sent.Since(); since != 9 {
		t.Errorf("the report requires protocol %d, want 9", since)
	}
}
