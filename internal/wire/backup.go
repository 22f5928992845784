package wire

import (
	"github.com/syncsh/syncsh/internal/codec"
)

// BackupChunkBytesMax bounds one part of a backup.
const BackupChunkBytesMax = 1 << 20

// BackupRead is the payload of an OpBackup: [backup, offset, length]. With
// Backup 0 the asked node takes a dump and keeps it open; otherwise it reads
// from one that it keeps open.
type BackupRead struct {
	Backup uint64
	Offset uint64
	Length uint32
}

// Backup is a dump that a node keeps open, its file as it is on the node's disk:
// [backup, index, bytes, sum].
type Backup struct {
	Backup uint64 // for BackupRead
	Index  uint64
	Bytes  uint64
	Sum    [16]byte // of the file
}

// AppendBackupRead appends the payload of an OpBackup.
func AppendBackupRead(b []byte, r BackupRead) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 3), r.Backup, r.Offset, uint64(r.Length))
}

// DecodeBackupRead reads what AppendBackupRead wrote.
func DecodeBackupRead(payload []byte) (BackupRead, error) {
	r := codec.NewReader(payload)
	r.Array(3)
	read := BackupRead{Backup: r.Uint(), Offset: r.Uint(), Length: uint32(r.UintIn("backup part length", 0, BackupChunkBytesMax))}
	return read, r.End()
}

// AppendBackup appends the values that answer the beginning of a backup.
func AppendBackup(b []byte, v Backup) []byte {
	b = codec.AppendUints(codec.AppendArrayLen(b, 4), v.Backup, v.Index, v.Bytes)
	return codec.AppendBytes(b, v.Sum[:])
}

// DecodeBackup reads what AppendBackup wrote.
func DecodeBackup(values []byte) (Backup, error) {
	r := codec.NewReader(values)
	r.Array(4)
	v := Backup{Backup: r.Uint(), Index: r.Uint(), Bytes: r.Uint(), Sum: readSum(&r)}
	return v, r.End()
}

// AppendBackupPart appends the values that answer a read of a backup.
func AppendBackupPart(b, part []byte) []byte {
	return codec.AppendBytes(codec.AppendArrayLen(b, 1), part)
}

// DecodeBackupPart reads what AppendBackupPart wrote; it aliases the values.
func DecodeBackupPart(values []byte) ([]byte, error) {
	r := codec.NewReader(values)
	r.Array(1)
	part := r.Bytes()
	return part, r.End()
}
