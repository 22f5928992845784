package persist

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// IdentityFile is the name of the file that holds a data directory's Identity.
const IdentityFile = "identity"

// directoryVersion identifies the semantics of a directory's log. Other versions are
// rejected, because replaying their entries would produce a different state.
//
//	2  scripts are compiled by internal/lua/luacode
//	3  commands carry their user's login, not only the name
const directoryVersion = 3

const (
	identityMagic    = "SYNCSHID"
	identityBytesMax = 4096
	nameBytesMax     = 255
	clusterHexLen    = 32
)

// Identity identifies the node and cluster that own a data directory.
type Identity struct {
	// NodeID never changes once set, because every log record's checksum depends on it.
	NodeID raft.ID
	Name   string
	// Cluster is the cluster ID as 32 hexadecimal digits, or empty until the member has
	// learned it. It never changes once set.
	Cluster string
	// Version is the directory's format version. SetIdentity ignores it.
	Version uint32
}

// Check returns ErrIdentity if id does not match want. Fields that are empty in want are
// not compared. Cluster is also not compared if it is empty in id.
func (id Identity) Check(want Identity) error {
	switch {
	case want.NodeID != 0 && id.NodeID != want.NodeID:
		return fmt.Errorf("directory belongs to node %v, not %v: %w", id.NodeID, want.NodeID, ErrIdentity)
	case want.Cluster != "" && id.Cluster != "" && id.Cluster != want.Cluster:
		return fmt.Errorf("directory belongs to cluster %s, not %s: %w", id.Cluster, want.Cluster, ErrIdentity)
	case want.Name != "" && id.Name != want.Name:
		return fmt.Errorf("directory belongs to the node named %q, not %q: %w", id.Name, want.Name, ErrIdentity)
	}
	return nil
}

// Identity returns the directory's identity, which is zero before the first SetIdentity.
func (d *Dir) Identity() Identity { return d.identity }

// ReadIdentity returns the identity of a data directory without locking or modifying it.
// The result is zero if the directory has none.
func ReadIdentity(path string) (Identity, error) {
	d := &Dir{path: path, fs: readOnly(OSFS())}
	err := d.readIdentity()
	return d.identity, err
}

// CheckIdentity returns a DamageError if the directory has a log or snapshots, but no identity. Call it
// before choosing a new identity, because those files could not be read under a new identity.
func (d *Dir) CheckIdentity() error {
	if d.identity.NodeID != 0 {
		return nil
	}
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(names, isLogOrSnapshot) {
		return fmt.Errorf("data directory %s: %w", d.path, missingIdentity())
	}
	return nil
}

func missingIdentity() error {
	return damage(IdentityFile, 0, "file is missing, so the node that wrote the log is unknown")
}

// SetIdentity stores id atomically and durably. NodeID and Cluster cannot be changed once
// set.
func (d *Dir) SetIdentity(id Identity) error {
	old := d.identity
	switch {
	case d.closed:
		return errClosed
	case id.NodeID == 0:
		return fmt.Errorf("node id must not be 0: %w", ErrIdentity)
	case old.NodeID != 0 && old.NodeID != id.NodeID:
		return fmt.Errorf("cannot change node id from %v to %v: %w", old.NodeID, id.NodeID, ErrIdentity)
	case old.Cluster != "" && old.Cluster != id.Cluster:
		return fmt.Errorf("cannot change cluster id from %s to %q: %w", old.Cluster, id.Cluster, ErrIdentity)
	case len(id.Name) > nameBytesMax:
		return fmt.Errorf("name is %d bytes, limit is %d: %w", len(id.Name), nameBytesMax, errTooLarge)
	}
	if id.Cluster != "" {
		if _, err := hex.DecodeString(id.Cluster); err != nil || len(id.Cluster) != clusterHexLen {
			return fmt.Errorf("cluster %q is not %d hexadecimal digits: %w", id.Cluster, clusterHexLen, ErrIdentity)
		}
	}
	id.Version = directoryVersion
	return d.writeIdentity(id, d.logCreated)
}

// writeIdentity stores id and a flag that records whether the log has been created. The
// flag distinguishes a new directory from one that has lost its log and thus its vote.
func (d *Dir) writeIdentity(id Identity, begun bool) error {
	p := codec.AppendUint(codec.AppendArrayLen(nil, 4), uint64(id.NodeID))
	p = codec.AppendString(codec.AppendString(p, id.Name), id.Cluster)
	p = codec.AppendBool(p, begun)

	b := append([]byte(nil), identityMagic...)
	b = binary.LittleEndian.AppendUint32(b, directoryVersion)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(p)))
	b = append(b, p...)
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	if err := d.WriteNote(IdentityFile, b); err != nil {
		return err
	}
	d.identity, d.logCreated = id, begun
	return nil
}

// WriteNote stores a small file atomically and durably. After a crash, the file has either
// its old or its new content.
func (d *Dir) WriteNote(name string, b []byte) error {
	tmp := name + tmpSuffix
	err := d.RemoveNote(tmp)
	if err == nil {
		err = d.createFile(tmp, func(f File) error {
			_, err := f.WriteAt(b, 0)
			return err
		})
	}
	if err == nil {
		err = d.fs.Rename(d.file(tmp), d.file(name))
	}
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, spaceError(err))
	}
	return nil
}

func (d *Dir) createFile(name string, write func(File) error) error {
	f, err := d.fs.Create(d.file(name))
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	return err
}

const noteBytesMax = 1 << 20

// ReadNote returns the content stored by WriteNote, or fs.ErrNotExist.
func (d *Dir) ReadNote(name string) ([]byte, error) { return d.readFile(name, noteBytesMax) }

func (d *Dir) readFile(name string, bytesMax int64) ([]byte, error) {
	f, err := d.fs.Open(d.file(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > bytesMax {
		return nil, damage(name, 0, "file is too large (%d bytes)", size)
	}
	b := make([]byte, size)
	return b, readFull(f, b, 0)
}

// RemoveNote durably removes a note, if it exists.
func (d *Dir) RemoveNote(name string) error {
	err := d.fs.Remove(d.file(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // if an earlier process removed the note, Load has made that removal durable
	}
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	return err
}

func (d *Dir) readIdentity() error {
	b, err := d.readFile(IdentityFile, identityBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(b) < 20 || string(b[:8]) != identityMagic {
		return damage(IdentityFile, 0, "not an identity file")
	}
	end := len(b) - 4 // verify the checksum first, so that a flipped bit is not mistaken for another version
	if binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return damage(IdentityFile, 0, "checksum mismatch")
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != directoryVersion {
		err := ErrFormat
		if v < directoryVersion {
			err = ErrOldFormat
		}
		return fmt.Errorf("%s: format %d, but this build reads only format %d: %w", filepath.Join(d.path, IdentityFile), v, directoryVersion, err)
	}
	if err := d.decodeIdentity(b[16:end]); err != nil {
		return damage(IdentityFile, 16, "%v", err)
	}
	return nil
}

func (d *Dir) decodeIdentity(b []byte) error {
	r := codec.NewReader(b)
	r.Array(4)
	d.identity = Identity{NodeID: raft.ID(r.Uint()), Name: r.String(), Cluster: r.String(), Version: directoryVersion}
	d.logCreated = r.Bool()
	return r.End()
}
