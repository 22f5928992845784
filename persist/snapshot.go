package persist

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

const (
	snapshotMagic  = "SYNCSHSN"
	snapshotPrefix = "snapshot-"
	snapshotSuffix = ".snap"

	// snapshotHeadMax bounds the head of a snapshot, which has a Configuration.
	snapshotHeadMax = 4 << 20
	// snapshotBlockBytes is how much content goes into one block. It bounds the
	// memory of writer and reader, and what a block may claim to hold: a block
	// can't expand to more.
	snapshotBlockBytes = 256 << 10
	blockHeadBytes     = 16
	snapshotEndBytes   = 16

	blockZstd   = 1
	blockStored = 2
	blockEnd    = 3
)

// snapshotName is made of numbers only: nothing that a peer sends becomes a
// path.
func snapshotName(m raft.SnapshotMeta) string {
	return fmt.Sprintf("%s%020d-%020d%s", snapshotPrefix, uint64(m.Index), uint64(m.Term), snapshotSuffix)
}

// parseSnapshotName reads what snapshotName made.
func parseSnapshotName(name string) (m raft.SnapshotMeta, ok bool) {
	if !strings.HasPrefix(name, snapshotPrefix) {
		return m, false
	}
	if _, err := fmt.Sscanf(name, snapshotPrefix+"%d-%d", &m.Index, &m.Term); err != nil {
		return m, false
	}
	return m, snapshotName(m) == name
}

// appendSnapshotHead appends the head of a snapshot's file.
func appendSnapshotHead(b []byte, m raft.SnapshotMeta) []byte {
	p := codec.AppendUints(codec.AppendArrayLen(nil, 5), uint64(m.Index), uint64(m.Term))
	p = raft.AppendMembers(p, m.Config)

	start := len(b)
	b = append(b, snapshotMagic...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(p)))
	b = append(b, p...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// readSnapshotHead reads the head of a snapshot's file and returns where the
// blocks begin. Errors have the name of the file.
func readSnapshotHead(f File, name string) (m raft.SnapshotMeta, end int64, err error) {
	var fixed [16]byte
	if err := readFull(f, fixed[:], 0); err != nil {
		return m, 0, cutShort(name, 0, err)
	}
	if string(fixed[:8]) != snapshotMagic {
		return m, 0, damage(name, 0, "not a snapshot")
	}
	if v := binary.LittleEndian.Uint32(fixed[8:]); v > formatVersion {
		return m, 0, fmt.Errorf("%s: format %d, but this build reads only up to %d: %w", name, v, formatVersion, ErrFormat)
	}
	n := int64(binary.LittleEndian.Uint32(fixed[12:]))
	size, err := f.Size()
	if err != nil {
		return m, 0, err
	}
	if n > snapshotHeadMax || n > size-int64(len(fixed))-4 {
		return m, 0, damage(name, 12, "invalid header length %d", n)
	}
	b := make([]byte, int64(len(fixed))+n+4)
	if err := readFull(f, b, 0); err != nil {
		return m, 0, err
	}
	body := b[:len(b)-4]
	if binary.LittleEndian.Uint32(b[len(body):]) != crc32.Checksum(body, castagnoli) {
		return m, 0, damage(name, 0, "header checksum mismatch")
	}
	if m, err = decodeMeta(body[len(fixed):]); err != nil {
		return m, 0, damage(name, int64(len(fixed)), "%v", err)
	}
	return m, int64(len(b)), nil
}

func decodeMeta(b []byte) (raft.SnapshotMeta, error) {
	r := codec.NewReader(b)
	r.Array(5)
	m := raft.SnapshotMeta{Index: raft.Index(r.Uint()), Term: raft.Term(r.Uint()), Config: raft.ReadMembers(&r)}
	return m, r.End()
}

// blockSum is the checksum of a block: of its number, its head and its data.
func blockSum(number uint64, head, data []byte) uint32 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], number)
	sum := crc32.Checksum(b[:], castagnoli)
	sum = crc32.Update(sum, castagnoli, head[:12])
	return crc32.Update(sum, castagnoli, data)
}

// unnamed is the file of a snapshot that is written: it gets its name when it is
// whole.
type unnamed struct {
	d    *Dir
	f    File
	tmp  string
	meta raft.SnapshotMeta
	err  error // the first one, which ends it
	done bool
}

// SnapshotWriter writes a snapshot's content. It has no part in the log and may
// be used on another goroutine.
type SnapshotWriter struct {
	unnamed
	hash   xxh3.Hasher
	enc    *zstd.Encoder
	raw    []byte // content of the block that is being filled
	out    []byte // a block as it is stored
	blocks uint64
	total  uint64
}

// encoders are used again: one has a few hundred kilobytes of tables.
var encoders = sync.Pool{New: func() any {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(snapshotBlockBytes), zstd.WithEncoderCRC(false))
	if err != nil {
		panic(fmt.Sprintf("persist: invalid compressor options: %v", err)) // they are constants
	}
	return enc
}}

// CreateSnapshot begins the snapshot of the state after the entry at index. It
// exists once Finish has returned.
func (d *Dir) CreateSnapshot(index raft.Index, term raft.Term, config raft.Configuration) (*SnapshotWriter, error) {
	return d.createSnapshot(d.tmpName(), raft.SnapshotMeta{Index: index, Term: term, Config: config})
}

// createSnapshot begins a snapshot in a file that gets its name later.
func (d *Dir) createSnapshot(tmp string, meta raft.SnapshotMeta) (*SnapshotWriter, error) {
	meta.Bytes = 0 // counted as they are written
	head := appendSnapshotHead(nil, meta)
	if len(head) > snapshotHeadMax {
		return nil, fmt.Errorf("snapshot header is %d bytes, limit is %d: %w", len(head), snapshotHeadMax, errTooLarge)
	}
	u, err := d.newSnapshot(tmp, meta)
	if err != nil {
		return nil, err
	}
	w := &SnapshotWriter{unnamed: u, enc: encoders.Get().(*zstd.Encoder)}
	if w.put(head); w.err != nil {
		w.Abort()
		return nil, w.err
	}
	return w, nil
}

// tmpName is a name for a file that has none yet.
func (d *Dir) tmpName() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tmpNext++
	return fmt.Sprintf("%s%d%s", snapshotPrefix, d.tmpNext, tmpSuffix)
}

// newSnapshot begins a file.
func (d *Dir) newSnapshot(tmp string, meta raft.SnapshotMeta) (u unnamed, err error) {
	u = unnamed{d: d, meta: meta, tmp: tmp}
	u.f, err = d.fs.Create(d.file(u.tmp))
	return u, u.failed(err)
}

// failed keeps the first error and says which snapshot it concerns.
func (u *unnamed) failed(err error) error {
	if u.err == nil && err != nil {
		u.err = fmt.Errorf("snapshot at %d: %w", u.meta.Index, err)
	}
	return u.err
}

// write writes to the file, if need be in the place of the history.
func (u *unnamed) write(b []byte, offset int64) error {
	return u.d.withSpace(int64(len(b)), func() error {
		_, err := u.f.WriteAt(b, offset)
		return err
	})
}

// publish gives the file its name, if it was written without an error.
func (u *unnamed) publish() error {
	if u.err != nil {
		return u.err
	}
	if err := u.close(); err != nil {
		return u.failed(err)
	}
	return u.failed(u.d.publish(u.tmp, u.meta))
}

// close makes the file durable and closes it: Windows can't rename an open file.
func (u *unnamed) close() error {
	f := u.f
	u.f = nil
	if err := f.Sync(); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}

// put writes bytes at the end of the file.
func (w *SnapshotWriter) put(b []byte) {
	if w.err == nil {
		w.failed(w.write(b, int64(w.meta.Bytes)))
		w.meta.Bytes += uint64(len(b))
		w.hash.Write(b)
	}
}

// Write takes content. After an error all further calls return it.
func (w *SnapshotWriter) Write(p []byte) (int, error) {
	if w.done {
		return 0, errClosed
	}
	n := 0
	for n < len(p) && w.err == nil {
		take := min(snapshotBlockBytes-len(w.raw), len(p)-n)
		w.raw = append(w.raw, p[n:n+take]...)
		n += take
		if len(w.raw) == snapshotBlockBytes {
			w.block()
		}
	}
	// The writer of a snapshot runs beside calls. On few processors they would wait
	// out its time slice, which is 10 ms long.
	runtime.Gosched()
	return n, w.err
}

// block stores what was filled.
func (w *SnapshotWriter) block() {
	w.out = append(w.out[:0], make([]byte, blockHeadBytes)...)
	w.out = w.enc.EncodeAll(w.raw, w.out)
	kind := uint32(blockZstd)
	if len(w.out)-blockHeadBytes >= len(w.raw) {
		kind = blockStored
		w.out = append(w.out[:blockHeadBytes], w.raw...)
	}
	w.total += uint64(len(w.raw))
	w.finishBlock(kind, len(w.raw))
	w.raw = w.raw[:0]
}

// finishBlock fills in the head of the block in out and writes it.
func (w *SnapshotWriter) finishBlock(kind uint32, content int) {
	data := w.out[blockHeadBytes:]
	binary.LittleEndian.PutUint32(w.out[0:], kind)
	binary.LittleEndian.PutUint32(w.out[4:], uint32(len(data)))
	binary.LittleEndian.PutUint32(w.out[8:], uint32(content))
	binary.LittleEndian.PutUint32(w.out[12:], blockSum(w.blocks, w.out, data))
	w.put(w.out)
	w.blocks++
}

// Finish makes the snapshot durable and gives it its name, verifies it, and
// removes the ones that are too many. After an error there is no snapshot.
func (w *SnapshotWriter) Finish() (raft.SnapshotMeta, error) {
	if w.done {
		return raft.SnapshotMeta{}, errClosed
	}
	defer w.Abort()
	w.end()
	if err := w.publish(); err != nil {
		return raft.SnapshotMeta{}, err
	}
	return w.meta, nil
}

// end writes what is left and the last block.
func (w *SnapshotWriter) end() {
	if len(w.raw) > 0 && w.err == nil {
		w.block()
	}
	w.out = append(w.out[:0], make([]byte, blockHeadBytes)...)
	w.out = binary.LittleEndian.AppendUint64(w.out, w.blocks)
	w.out = binary.LittleEndian.AppendUint64(w.out, w.total)
	w.finishBlock(blockEnd, 0)
	w.meta.Sum = w.hash.Sum128().Bytes()
}

// Abort gives the snapshot up. After Finish it does nothing.
func (w *SnapshotWriter) Abort() {
	if !w.done {
		encoders.Put(w.enc)
		w.enc = nil
	}
	w.unnamed.Abort()
}

// Abort gives the snapshot up. After Finish it does nothing. A file that can't be
// removed is removed by the next Load.
func (u *unnamed) Abort() {
	if u.done {
		return
	}
	u.done = true
	if u.f != nil {
		u.f.Close()
	}
	_ = u.d.fs.Remove(u.d.file(u.tmp))
}

// publish checks a whole, durable snapshot file and gives it its name.
func (d *Dir) publish(tmp string, meta raft.SnapshotMeta) error {
	if err := d.verify(tmp, meta); err != nil {
		return err
	}
	d.publishing.Lock()
	defer d.publishing.Unlock()
	name := snapshotName(meta)
	if d.hasSnapshot(meta) && d.verify(name, meta) == nil {
		return nil // replacing it would gain nothing, and fail on Windows while a backup reads it
	}
	if err := d.fs.Rename(d.file(tmp), d.file(name)); err != nil {
		return err
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	d.mu.Lock()
	d.forget(meta)
	d.snapshots = append(d.snapshots, meta)
	slices.SortFunc(d.snapshots, func(a, b raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Term, b.Term))
	})
	d.mu.Unlock()
	d.prune()
	return nil
}

// verify reads a snapshot's file again and compares it with what it must be.
func (d *Dir) verify(name string, want raft.SnapshotMeta) error {
	got, err := d.readMeta(name, true)
	if err != nil {
		return err
	}
	if !got.SameFile(&want) {
		return damage(name, 0, "snapshot has index %d, term %d, %d bytes and checksum %x; expected index %d, term %d, %d bytes and checksum %x",
			got.Index, got.Term, got.Bytes, got.Sum, want.Index, want.Term, want.Bytes, want.Sum)
	}
	if !bytes.Equal(appendSnapshotHead(nil, got), appendSnapshotHead(nil, want)) {
		return damage(name, 0, "snapshot configuration differs from the announced one")
	}
	return nil
}

// prune gives up all but the newest snapshots and those that are being sent, and removes
// the broken ones. It is called with publishing held, when there is a newest one that was verified. What can't be
// removed is tried again behind the next one.
func (d *Dir) prune() {
	names, err := d.fs.List(d.path)
	if err != nil {
		return
	}
	d.mu.Lock()
	sending := d.sending
	d.sending = map[string]bool{}
	d.mu.Unlock()
	kept := 0
	older := raft.Index(0)
	var old []string
	for _, name := range slices.Backward(names) { // names sort like their indexes
		m, ok := parseSnapshotName(name)
		if !ok {
			continue
		}
		giveUp := d.giveUp
		if d.broken[name] {
			giveUp = func(name string) error { return d.fs.Remove(d.file(name)) }
		}
		if !d.broken[name] && (kept < snapshotsKept || sending[name]) {
			if kept++; kept == snapshotsKept {
				older = m.Index
			}
		} else if giveUp(name) == nil {
			old = append(old, name)
			d.mu.Lock()
			d.forget(m)
			d.mu.Unlock()
		}
	}
	d.mu.Lock()
	d.older = older
	d.mu.Unlock()
	d.trimHistory(old)
}

// SnapshotBytes is the size of the complete snapshots that are known to be good.
func (d *Dir) SnapshotBytes() (n uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.snapshots {
		n += m.Bytes
	}
	return n
}

// DropSnapshots removes those snapshots. It is for a directory that nothing restarts from.
func (d *Dir) DropSnapshots() (err error) {
	d.publishing.Lock()
	defer d.publishing.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.snapshots {
		err = cmp.Or(err, d.fs.Remove(d.file(snapshotName(m))))
	}
	d.snapshots = nil
	return err
}

// olderSnapshot is the index of the one that a start takes if the newest is damaged; 0
// when there is none, and the log from its beginning does it.
func (d *Dir) olderSnapshot() raft.Index {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.older
}

// forget drops what is known of a snapshot; d.publishing and d.mu are held.
func (d *Dir) forget(m raft.SnapshotMeta) {
	delete(d.broken, snapshotName(m))
	d.snapshots = slices.DeleteFunc(d.snapshots, func(s raft.SnapshotMeta) bool { return s.Index == m.Index && s.Term == m.Term })
}

// newestSnapshot is the newest good one; all is zero when there is none.
func (d *Dir) newestSnapshot() (m raft.SnapshotMeta) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.snapshots); n > 0 {
		m = d.snapshots[n-1]
	}
	return m
}

// findSnapshots returns the newest good snapshot, and why newer ones are not
// good.
func (d *Dir) findSnapshots(names []string) (newest *raft.SnapshotMeta, bad []SnapshotInfo, err error) {
	d.broken = map[string]bool{}
	for _, name := range slices.Backward(names) {
		info, ok := d.lookAt(name, true)
		switch {
		case !ok:
		case info.Err == nil:
			d.snapshots = []raft.SnapshotMeta{info.Meta}
			return &info.Meta, bad, nil
		case !errors.Is(info.Err, ErrDamage):
			return nil, nil, info.Err
		default:
			d.broken[name] = true
			d.note("ignoring corrupt snapshot: %v", info.Err)
			bad = append(bad, info)
		}
	}
	return nil, bad, nil
}

// lookAt reads a file, or its head, if its name is that of a snapshot.
func (d *Dir) lookAt(name string, whole bool) (info SnapshotInfo, ok bool) {
	want, ok := parseSnapshotName(name)
	if !ok {
		return info, false
	}
	m, err := d.readMeta(name, whole)
	if err == nil && (m.Index != want.Index || m.Term != want.Term) {
		err = damage(name, 0, "file name does not match the snapshot's index %d and term %d", m.Index, m.Term)
	}
	if err != nil {
		m = want
	}
	return SnapshotInfo{Name: name, Meta: m, Err: err}, true
}
