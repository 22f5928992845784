package wire

import "testing"

// A report of low memory keeps its flag.
func TestReportOfLowMemory(t *testing.T) {
	sent := PeerMessage{Report: &Report{Memory: 1 << 30, Watched: true, LowMemory: true}}
	got, err := DecodePeer(AppendPeer(nil, sent))
	if err != nil || *got.Report != *sent.Report {
		t.Errorf("got %+v and the error %v, want %+v", got.Report, err, sent.Report)
	}
}

// The last release refuses a report with flags that it doesn't know, so only later ones get the rooms.
func TestRoomsNeedTheirVersion(t *testing.T) {
	sent := PeerMessage{Report: &Report{Memory: 1 << 30, LowMemory: true, Rooms: 8}}
	if frame := AppendPeer(nil, sent.For(roomsVersion-1)); frame[len(frame)-1] != reportLowMemory {
		t.Errorf("the last release gets the frame %x", frame)
	}
	got, err := DecodePeer(AppendPeer(nil, sent.For(roomsVersion)))
	if err != nil || got.Report.Rooms != 8 || *got.Report != *sent.Report {
		t.Errorf("got %+v and the error %v, want %+v", got.Report, err, sent.Report)
	}
}
