package persist

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/raft"
)

const rawReadBytes = 1 << 20

// SnapshotReader reads a snapshot's content. It verifies each block before returning data
// from that block. When it returns io.EOF, the whole file has been verified.
type SnapshotReader struct {
	f      snapshotSource
	name   string
	meta   raft.SnapshotMeta
	dec    *zstd.Decoder
	offset int64  // file offset of the next block
	block  []byte // unread content of the current block
	raw    []byte // decompression buffer
	data   []byte
	blocks uint64
	total  uint64
	err    error

	skipDecompression bool // blocks are checked, but not decompressed or returned
}

// A snapshotSource is a File or a stream. A SnapshotReader reads it in order, each byte once.
type snapshotSource interface {
	io.ReaderAt
	io.Closer
	Size() (int64, error)
}

// OpenSnapshot opens a snapshot that was loaded, written or received. The reader keeps
// working even if the snapshot is later pruned.
func (d *Dir) OpenSnapshot(meta raft.SnapshotMeta) (*SnapshotReader, error) {
	if !d.hasSnapshot(meta) {
		return nil, fmt.Errorf("%s: %w", snapshotName(meta), errNoSnapshot)
	}
	return d.openSnapshot(snapshotName(meta))
}

func (d *Dir) hasSnapshot(meta raft.SnapshotMeta) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.snapshots, func(m raft.SnapshotMeta) bool { return m.SameFile(&meta) })
}

func (d *Dir) openSnapshot(name string) (*SnapshotReader, error) {
	f, err := d.fs.Open(d.file(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", name, errNoSnapshot)
	}
	if err != nil {
		return nil, err
	}
	return newSnapshotReader(f, name)
}

// newSnapshotReader reads the header. It closes f on error.
func newSnapshotReader(f snapshotSource, name string) (*SnapshotReader, error) {
	meta, offset, err := readSnapshotHead(f, name)
	if err != nil {
		f.Close()
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		f.Close()
		return nil, err
	}
	meta.Bytes = uint64(size)
	return &SnapshotReader{f: f, name: name, meta: meta, dec: decoders.Get().(*zstd.Decoder), offset: offset}, nil
}

// decoders pools zstd decoders, which are expensive to create.
var decoders = sync.Pool{New: func() any {
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(snapshotBlockBytes), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		panic(fmt.Sprintf("persist: invalid decompressor options: %v", err)) // the options are constant
	}
	return dec
}}

// Close closes the file.
func (r *SnapshotReader) Close() error {
	if r.dec != nil {
		decoders.Put(r.dec)
		r.dec = nil
	}
	r.err = errClosed
	return r.f.Close()
}

// Read implements io.Reader.
func (r *SnapshotReader) Read(p []byte) (int, error) {
	for len(r.block) == 0 && r.err == nil {
		r.block, r.err = r.next()
	}
	if len(r.block) == 0 {
		return 0, r.err
	}
	n := copy(p, r.block)
	r.block = r.block[n:]
	return n, nil
}

func (r *SnapshotReader) next() ([]byte, error) {
	runtime.Gosched() // let goroutines that serve requests run; see SnapshotWriter.Write
	var head [blockHeadBytes]byte
	if err := readFull(r.f, head[:], r.offset); err != nil {
		return nil, wrapReadError(r.name, r.offset, err)
	}
	kind := binary.LittleEndian.Uint32(head[0:])
	stored := binary.LittleEndian.Uint32(head[4:])
	content := binary.LittleEndian.Uint32(head[8:])
	if stored > snapshotBlockBytes || content > snapshotBlockBytes {
		return nil, damage(r.name, r.offset, "block is too large: %d bytes stored, %d uncompressed", stored, content)
	}
	// Grow the buffer on demand: most snapshots are far smaller than a full block.
	r.data = slices.Grow(r.data[:0], int(stored))
	data := r.data[:stored]
	if err := readFull(r.f, data, r.offset+blockHeadBytes); err != nil {
		return nil, wrapReadError(r.name, r.offset, err)
	}
	if blockSum(r.blocks, head[:], data) != binary.LittleEndian.Uint32(head[12:]) {
		return nil, damage(r.name, r.offset, "block checksum mismatch")
	}
	if kind == blockEnd {
		return nil, r.end(data)
	}
	var out []byte
	if !r.skipDecompression {
		var err error
		if out, err = r.unpack(kind, data, content); err != nil {
			return nil, err
		}
	}
	r.offset += blockHeadBytes + int64(stored)
	r.blocks++
	r.total += uint64(content)
	return out, nil
}

// unpack returns the content of a block, which must have the given length.
func (r *SnapshotReader) unpack(kind uint32, data []byte, content uint32) (out []byte, err error) {
	out = data
	if kind == blockZstd {
		// The buffer's capacity limits the decompressed size. A larger block causes an
		// error rather than an allocation.
		if uint32(cap(r.raw)) < content {
			r.raw = make([]byte, 0, content)
		}
		if out, err = r.dec.DecodeAll(data, r.raw[:0]); err != nil {
			return nil, damage(r.name, r.offset, "%v", err)
		}
	}
	if (kind != blockZstd && kind != blockStored) || len(out) != int(content) {
		return nil, damage(r.name, r.offset, "block of kind %d has %d bytes of content, expected %d", kind, len(out), content)
	}
	return out, nil
}

// wrapReadError wraps a read error. It reports a premature end of file as corruption.
func wrapReadError(name string, offset int64, err error) error {
	if err == io.ErrUnexpectedEOF {
		return damage(name, offset, "unexpected end of file")
	}
	return fmt.Errorf("%s@%d: %w", name, offset, err)
}

func (r *SnapshotReader) end(data []byte) error {
	end := r.offset + blockHeadBytes + int64(len(data))
	if len(data) != snapshotEndBytes || uint64(end) != r.meta.Bytes ||
		binary.LittleEndian.Uint64(data) != r.blocks || binary.LittleEndian.Uint64(data[8:]) != r.total {
		return damage(r.name, r.offset, "end block does not match the file's contents")
	}
	return io.EOF
}

// A snapshotCheck says how much of a snapshot file to verify.
type snapshotCheck int

const (
	checkHeader snapshotCheck = iota
	// checkSums verifies every checksum. That is enough for a file that has been published,
	// because it was decompressed then, and the checksums show that it is unchanged.
	checkSums
	// checkContent also decompresses every block.
	checkContent
)

// readMeta returns the metadata in a snapshot's header, along with the file size. It
// computes Sum unless check is checkHeader.
func (d *Dir) readMeta(name string, check snapshotCheck) (raft.SnapshotMeta, error) {
	r, err := d.openSnapshot(name)
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	defer r.Close()
	if check == checkHeader {
		return r.meta, nil
	}
	r.skipDecompression = check == checkSums
	for err == nil {
		_, err = r.next()
	}
	if err != io.EOF {
		return raft.SnapshotMeta{}, err
	}
	if r.meta.Sum, err = sumFile(r.f, int64(r.meta.Bytes)); err != nil {
		return raft.SnapshotMeta{}, fmt.Errorf("%s: %w", name, err)
	}
	return r.meta, nil
}

func sumFile(f io.ReaderAt, size int64) ([16]byte, error) {
	var h xxh3.Hasher
	n, err := io.CopyBuffer(&h, io.NewSectionReader(f, 0, size), make([]byte, min(rawReadBytes, size)))
	if err == nil && n < size {
		err = io.ErrUnexpectedEOF
	}
	return h.Sum128().Bytes(), err
}

// ReadRaw reads the raw bytes of a snapshot file, for sending to another member. It returns
// fewer than len(p) bytes only at the end of the file, with io.EOF. Reading a snapshot
// protects it from being pruned when the next snapshot is published.
func (d *Dir) ReadRaw(meta raft.SnapshotMeta, offset uint64, p []byte) (int, error) {
	if !d.hasSnapshot(meta) {
		return 0, fmt.Errorf("%s: %w", snapshotName(meta), errNoSnapshot)
	}
	if offset >= meta.Bytes {
		return 0, io.EOF
	}
	d.mu.Lock()
	d.sending[snapshotName(meta)] = true
	d.mu.Unlock()
	f, err := d.fs.Open(d.file(snapshotName(meta)))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("%s: %w", snapshotName(meta), errNoSnapshot)
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.ReadAt(p, int64(offset))
}

// RawSnapshot is an open snapshot file. It stays readable even if the snapshot is pruned.
// On systems that cannot remove an open file, the removal fails and is retried later.
type RawSnapshot struct {
	File
	Meta raft.SnapshotMeta
}

// OpenNewestRaw opens the newest snapshot file for copying.
func (d *Dir) OpenNewestRaw() (*RawSnapshot, error) {
	d.publishing.Lock() // prevent pruning until the file is open
	defer d.publishing.Unlock()
	meta := d.newestSnapshot()
	if meta.Index == 0 {
		return nil, errNoSnapshot
	}
	f, err := d.fs.Open(d.file(snapshotName(meta)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", snapshotName(meta), err)
	}
	return &RawSnapshot{File: readOnlyFile{f}, Meta: meta}, nil
}

// SnapshotReceiver stores a snapshot that another member sends in chunks.
type SnapshotReceiver struct {
	tempSnapshot
	at uint64
}

// ReceiveSnapshot starts storing a snapshot from another member. The snapshot becomes
// visible once Finish has returned nil.
func (d *Dir) ReceiveSnapshot(meta raft.SnapshotMeta) (*SnapshotReceiver, error) {
	u, err := d.newSnapshot(d.tmpName(), meta)
	if err != nil {
		return nil, err
	}
	return &SnapshotReceiver{tempSnapshot: u}, nil
}

// Open opens the received snapshot for reading before Finish is called.
func (r *SnapshotReceiver) Open() (*SnapshotReader, error) { return r.d.openSnapshot(r.tmp) }

// Verify syncs and checks the received file as Finish does, but does not publish it.
func (r *SnapshotReceiver) Verify() error {
	if r.done {
		return errClosed
	}
	return cmp.Or(r.err, r.f.Sync(), r.d.verify(r.tmp, r.meta))
}

// WriteAt stores a chunk. It rejects a chunk that does not start where the previous one
// ended, or that extends past the announced size; the receiver remains usable. After any
// other error, all later calls fail too.
func (r *SnapshotReceiver) WriteAt(p []byte, offset uint64) error {
	switch {
	case r.done:
		return errClosed
	case r.err != nil:
		return r.err
	case offset != r.at || uint64(len(p)) > r.meta.Bytes-r.at:
		return fmt.Errorf("snapshot at %d: unexpected chunk of %d bytes at offset %d; %d of %d bytes have been received: %w", r.meta.Index, len(p), offset, r.at, r.meta.Bytes, errOffset)
	}
	if err := r.write(p, int64(offset)); err != nil {
		return r.recordError(err)
	}
	r.at += uint64(len(p))
	return nil
}

// Finish verifies the announced size, checksum, index, term and configuration. It then
// syncs the file and renames it into place. On error, the file is discarded.
func (r *SnapshotReceiver) Finish() error {
	if r.done {
		return errClosed
	}
	defer r.Abort()
	if r.at != r.meta.Bytes {
		r.recordError(fmt.Errorf("received only %d of %d bytes: %w", r.at, r.meta.Bytes, errOffset))
	}
	return r.publish()
}
