package s3

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/raft"
)

func TestStore(t *testing.T) {
	for _, variable := range s3test.Start(t) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	ctx := t.Context()
	open := func(location string) *Store {
		s, err := Open(Scheme + location)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	upload := func(s *Store, name string, size int) error {
		content := make([]byte, size)
		rand.NewChaCha8([32]byte{}).Read(content) // never fails
		return backup.Upload(ctx, s, name, bytes.NewReader(content), raft.SnapshotMeta{Bytes: uint64(size), Sum: xxh3.Hash128(content).Bytes()})
	}
	const prefix = s3test.Bucket + "/eu west/shöp+1"
	s := open(prefix + "/")
	err := errors.Join(
		upload(s, "multipart.snap", 17<<20), upload(s, "expired.snap", 1), s.Delete(ctx, "expired.snap"), s.Delete(ctx, "absent.snap"),
		upload(open(prefix+"0"), "neighbor.snap", 1), upload(open(prefix+"/below"), "nested.snap", 1),
	)
	if err != nil {
		t.Fatal(err)
	}
	if files, err := s.List(ctx); err != nil || len(files) != 2 || files[0].Name != "multipart.snap" || files[1].Name != "below/" {
		t.Errorf("listed %v, %v", files, err)
	}
	if _, _, err := s.Open(ctx, "absent.snap"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing object: %v", err)
	}
	if _, err := open("no-such-bucket").List(ctx); err == nil {
		t.Error("listed a bucket that does not exist")
	}
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	if _, err := open(prefix).List(ctx); err == nil {
		t.Error("listed with a wrong secret")
	}
}

func TestOpenRejects(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:1") // a closed port, because Open must not make a connection
	for _, location := range []string{"s3://", "s3:///prefix", "s3://a b/c", "s3://key:secret@bucket/prefix"} {
		if _, err := Open(location); err == nil || strings.Contains(err.Error(), "secret@") {
			t.Errorf("%s: %v", location, err)
		}
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", "localhost:9000")
	if _, err := Open("s3://bucket"); err == nil {
		t.Error("accepted an endpoint without a scheme")
	}
}
