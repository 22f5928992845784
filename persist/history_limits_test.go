package persist

import "testing"

// A size limit below one snapshot still leaves the interval before the two snapshots of the log.
func TestHistoryOfLargeState(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{History: History{Bytes: 50_000}})
	for range 12 {
		k.appendEntries(100)
		k.snapshot(200_000)
	}
	if s := k.checkReadable(k.lastIndex - 200); len(s) <= snapshotsKept {
		t.Errorf("%d snapshots: the history has none", len(s))
	}
}

// smallFS is a disk of a fixed size that holds only a history.
type smallFS struct {
	*MemFS
	free func() int64
}

func (f smallFS) Free(string) (int64, error) { return f.free(), nil }

func TestHistorySharesSmallDisk(t *testing.T) {
	const diskBytes = 200_000
	k := newHistoryMember(t, NewMemFS(), Options{History: History{Bytes: 1 << 30}, HistorySharesDisk: true})
	k.d.fs = smallFS{k.d.fs.(*MemFS), func() int64 { return diskBytes - int64(k.historySize()) }}
	for range 20 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	if n := k.historySize(); n > diskBytes*2/3 || n < diskBytes/4 {
		t.Errorf("%d bytes of history on a disk of %d", n, diskBytes)
	}
}
