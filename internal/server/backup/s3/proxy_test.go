package s3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/raft"
)

// openWith opens the mock's bucket with additional variables. Retries don't pause.
func openWith(t *testing.T, mock *s3test.Mock, variables ...string) *Store {
	t.Helper()
	pause := minio.DefaultRetryUnit
	minio.DefaultRetryUnit = time.Microsecond
	t.Cleanup(func() { minio.DefaultRetryUnit = pause })
	setAWSConfig(t, "", "", append(mock.Env(), variables...)...)
	s, err := Open(Scheme + s3test.Bucket)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func randomContent(size int) []byte {
	content := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(content)
	return content
}

func uploadContent(ctx context.Context, s *Store, name string, content []byte) error {
	return backup.Upload(ctx, s, name, bytes.NewReader(content), raft.SnapshotMeta{Bytes: uint64(len(content)), Sum: xxh3.Hash128(content).Bytes()})
}

// A download without Content-Length has the listed size. If it ends early, it is resumed, but never
// with the wrong bytes.
func TestDownloadWithoutLength(t *testing.T) {
	content := randomContent(10_000)
	endsEarly := func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		s3test.Rewrite(w, r, service, func(body []byte) []byte { return body[:min(len(body), 3000)] })
	}
	for name, c := range map[string]struct {
		fault s3test.Fault
		size  int64
		fails bool
	}{
		"chunked":    {fault: s3test.Chunked, size: 10_000},
		"ends early": {fault: endsEarly, size: 10_000},
		"ignores the range": {size: 10_000, fails: true, fault: func(w http.ResponseWriter, r *http.Request, service http.Handler) {
			r.Header.Del("Range")
			endsEarly(w, r, service)
		}},
		"a page comes first": {size: 10_000, fails: true, fault: func(w http.ResponseWriter, r *http.Request, service http.Handler) {
			if s3test.IsDownload(r) && r.Header.Get("Range") == "" {
				service = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					http.ServeContent(w, r, "", time.Now(), strings.NewReader("<html>"))
				})
			}
			s3test.Chunked(w, r, service)
		}},
		"may not list": {size: -1, fault: func(w http.ResponseWriter, r *http.Request, service http.Handler) {
			if s3test.IsDownload(r) {
				s3test.Chunked(w, r, service)
			} else {
				w.WriteHeader(http.StatusForbidden)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			mock := s3test.StartMock(t, s3test.Rules{})
			s := openWith(t, mock)
			for _, name := range []string{"a", "a.old"} {
				if err := uploadContent(t.Context(), s, name, content[:len(content)/len(name)]); err != nil {
					t.Fatal(err)
				}
			}
			mock.SetFault(c.fault)
			r, size, err := s.Open(t.Context(), "a")
			if err != nil || size != c.size {
				t.Fatalf("opened %d bytes, %v; want %d", size, err, c.size)
			}
			defer r.Close()
			got, err := io.ReadAll(r)
			if (err != nil) != c.fails || (err == nil && !bytes.Equal(got, content)) {
				t.Errorf("read %d bytes, %v; want failure: %v", len(got), err, c.fails)
			}
		})
	}
}

// A policy may allow listing only with exactly the store's prefix. Without a listed size, a corrupt
// backup would never be reported or deleted.
func TestListedSizeUnderAnExactPrefixPolicy(t *testing.T) {
	mock := s3test.StartMock(t, s3test.Rules{})
	s := openWith(t, mock)
	s.prefix = "shop/"
	if err := uploadContent(t.Context(), s, "a", randomContent(100)); err != nil {
		t.Fatal(err)
	}
	mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if r.URL.Query().Get("prefix") == "shop/" {
			service.ServeHTTP(w, r)
		} else {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	if size, err := s.ListedSize(t.Context(), "a"); size != 100 || err != nil {
		t.Errorf("got %d bytes, %v; want 100", size, err)
	}
	if _, err := s.ListedSize(t.Context(), "b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

// A successful response that is no listing is an error, not an empty bucket.
func TestResponseIsNoListing(t *testing.T) {
	mock := s3test.StartMock(t, s3test.Rules{})
	s := openWith(t, mock)
	for body, isListing := range map[string]bool{
		"<!DOCTYPE html>\n<html><body>Please sign in</body></html>":   false,
		"<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>": false,
		"<Error><Code>InternalError</Code></Error>":                   false,
		`{"message": "<b>down</b>"}`:                                  false,
		"":                                                            false,
		"\ufeff<?xml version=\"1.0\"?>\n<!-- none --><ListBucketResult/>": true,
		"<ListObjectsV2Response/>":                          true,
		strings.Repeat(" ", 10_000) + "<ListBucketResult/>": true,
	} {
		mock.SetFault(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { io.WriteString(w, body) })
		files, err := s.List(t.Context())
		if len(files) > 0 || (err == nil) != isListing || (err != nil && !strings.Contains(err.Error(), "not a listing")) {
			t.Errorf("%.80q: listed %v, %v", body, files, err)
		}
	}
}

// An upload either succeeds or leaves nothing, whichever of its responses are lost.
func TestFailedUploadLeavesNothing(t *testing.T) {
	generated := backup.Name{Time: time.Now(), Cluster: strings.Repeat("a", 32), Index: 1, Manual: true}.String()
	for name, c := range map[string]struct {
		file   string
		lost   []string // the methods whose responses are lost
		stored bool
	}{
		"the upload's":                    {generated, []string{http.MethodPut}, true},
		"the upload's, of a named file":   {"named.snap", []string{http.MethodPut}, true},
		"the download's":                  {generated, []string{http.MethodGet}, false},
		"the upload's and the download's": {generated, []string{http.MethodPut, http.MethodGet}, false},
	} {
		t.Run(name, func(t *testing.T) {
			mock := s3test.StartMock(t, s3test.Rules{})
			mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
				if slices.Contains(c.lost, r.Method) {
					w.WriteHeader(http.StatusGatewayTimeout)
					w = httptest.NewRecorder()
				}
				service.ServeHTTP(w, r)
			})
			err := uploadContent(t.Context(), openWith(t, mock), c.file, randomContent(100))
			if keys := mock.Keys(); (err == nil) != c.stored || (len(keys) == 1) != c.stored {
				t.Errorf("%v, and the bucket has %v; want it stored: %v", err, keys, c.stored)
			}
		})
	}
}

// A failed upload does not delete the backup that another one has just stored under the same name.
func TestFailedUploadKeepsAnotherBackup(t *testing.T) {
	mock := s3test.StartMock(t, s3test.Rules{})
	s := openWith(t, mock)
	if err := uploadContent(t.Context(), s, "named.snap", randomContent(100)); err != nil {
		t.Fatal(err)
	}
	mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if r.Method == http.MethodPut {
			w.WriteHeader(http.StatusForbidden)
		} else {
			service.ServeHTTP(w, r)
		}
	})
	if err := uploadContent(t.Context(), s, "named.snap", randomContent(200)); err == nil || len(mock.Keys()) != 1 {
		t.Errorf("%v, and the bucket has %v; want an error and the first backup", err, mock.Keys())
	}
}

// multipartBytes is the size from which minio-go uploads in parts.
const multipartBytes = 16<<20 + 1

// The parts of an upload take space until it is aborted, even if its node is stopping.
func TestCancelledUploadLeavesNoParts(t *testing.T) {
	mock := s3test.StartMock(t, s3test.Rules{})
	ctx, cancel := context.WithCancel(t.Context())
	var begun atomic.Bool
	mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if r.URL.Query().Has("partNumber") {
			begun.Store(true)
			cancel()
			return
		}
		service.ServeHTTP(w, r)
	})
	err := uploadContent(ctx, openWith(t, mock), "named.snap", make([]byte, multipartBytes))
	if err == nil || !begun.Load() || len(mock.Keys()) > 0 {
		t.Errorf("%v, and the bucket has %v; want an error and nothing", err, mock.Keys())
	}
}
