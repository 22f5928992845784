package s3test

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// A Fault responds in the service's place, as a proxy in front of it might. It may call service.
type Fault func(w http.ResponseWriter, r *http.Request, service http.Handler)

// Rules are what a Mock requires of every request.
type Rules struct {
	// Encryption and KMSKey are the headers that an upload must have, as under a bucket policy.
	Encryption, KMSKey string
	// Host is the endpoint's host, if the bucket must precede it in the host name.
	Host string
}

// A Mock is an S3 service in memory, with the bucket Bucket. It checks no signatures.
type Mock struct {
	URL   string // on loopback
	rules Rules

	mu      sync.Mutex
	fault   Fault
	objects map[string][]byte
	uploads map[string]map[int][]byte // the parts of each unfinished multipart upload, by key
}

// StartMock runs a Mock until the test ends.
func StartMock(t testing.TB, rules Rules) *Mock {
	m := &Mock{rules: rules, objects: map[string][]byte{}, uploads: map[string]map[int][]byte{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.mu.Lock()
		fault := m.fault
		m.mu.Unlock()
		if fault != nil {
			fault(w, r, http.HandlerFunc(m.serve))
		} else {
			m.serve(w, r)
		}
	}))
	t.Cleanup(server.Close)
	m.URL = server.URL
	return m
}

// Env returns environment variables like those of Start.
func (m *Mock) Env() []string { return environment(m.URL) }

// SetFault passes all later requests to f, or to the service again if f is nil.
func (m *Mock) SetFault(f Fault) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fault = f
}

// Keys returns the keys of the objects and the unfinished uploads, sorted.
func (m *Mock) Keys() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys := slices.Collect(maps.Keys(m.objects))
	keys = slices.AppendSeq(keys, maps.Keys(m.uploads))
	slices.Sort(keys)
	return keys
}

// Chunked is a Fault that removes Content-Length from the responses.
func Chunked(w http.ResponseWriter, r *http.Request, service http.Handler) {
	Rewrite(w, r, service, func(body []byte) []byte { return body })
}

// Rewrite sends the service's response with another body, and without Content-Length.
func Rewrite(w http.ResponseWriter, r *http.Request, service http.Handler, change func(body []byte) []byte) {
	response := httptest.NewRecorder()
	service.ServeHTTP(response, r)
	maps.Copy(w.Header(), response.Header())
	w.Header().Del("Content-Length")
	w.WriteHeader(response.Code)
	http.NewResponseController(w).Flush()
	w.Write(change(response.Body.Bytes()))
}

// IsDownload reports whether a request reads an object.
func IsDownload(r *http.Request) bool { return r.Method == http.MethodGet && r.URL.RawQuery == "" }

func (m *Mock) serve(w http.ResponseWriter, r *http.Request) {
	body := readBody(r)
	key, addressed := strings.CutPrefix(r.URL.Path, "/"+Bucket+"/")
	if m.rules.Host != "" {
		key, addressed = strings.TrimPrefix(r.URL.Path, "/"), r.Host == Bucket+"."+m.rules.Host
	}
	if !addressed {
		refuse(w, http.StatusForbidden, "PathStyleDomainForbidden")
		return
	}
	query := r.URL.Query()
	startsUpload := (r.Method == http.MethodPut && !query.Has("uploadId")) || query.Has("uploads")
	encryption := r.Header.Get("X-Amz-Server-Side-Encryption")
	kmsKey := r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id")
	switch {
	case startsUpload && (encryption != m.rules.Encryption || kmsKey != m.rules.KMSKey):
		refuse(w, http.StatusForbidden, "AccessDenied")
		return
	case !startsUpload && (encryption != "" || kmsKey != ""): // S3 accepts them on no other request
		refuse(w, http.StatusBadRequest, "InvalidArgument")
		return
	}

	w.Header().Set("ETag", `"1"`)
	if IsDownload(r) {
		m.download(w, r, key)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case query.Has("location"):
		io.WriteString(w, "<LocationConstraint/>")
	case r.Method == http.MethodGet:
		m.list(w, query.Get("prefix"))
	case query.Has("uploads"):
		m.uploads[key] = map[int][]byte{}
		io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case query.Has("uploadId"):
		m.continueUpload(w, r, key, body)
	case r.Method == http.MethodPut:
		m.objects[key] = body
	case r.Method == http.MethodDelete:
		delete(m.objects, key)
		w.WriteHeader(http.StatusNoContent)
	default:
		refuse(w, http.StatusNotImplemented, "NotImplemented")
	}
}

func (m *Mock) download(w http.ResponseWriter, r *http.Request, key string) {
	m.mu.Lock()
	content, exists := m.objects[key]
	m.mu.Unlock()
	if !exists {
		refuse(w, http.StatusNotFound, "NoSuchKey")
		return
	}
	http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(content))
}

// list writes a listing. It includes nested keys, as if the request had no delimiter.
func (m *Mock) list(w io.Writer, prefix string) {
	type object struct {
		Key  string
		Size int
	}
	var result struct {
		XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListBucketResult"`
		Contents []object
	}
	for _, key := range slices.Sorted(maps.Keys(m.objects)) {
		if strings.HasPrefix(key, prefix) {
			result.Contents = append(result.Contents, object{key, len(m.objects[key])})
		}
	}
	io.WriteString(w, xml.Header)
	xml.NewEncoder(w).Encode(result)
}

// continueUpload stores a part of a multipart upload, or completes or aborts the upload.
func (m *Mock) continueUpload(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	parts := m.uploads[key]
	switch {
	case parts == nil:
		refuse(w, http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodPut:
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
		parts[number] = body
	case r.Method == http.MethodPost:
		var content []byte
		for _, number := range slices.Sorted(maps.Keys(parts)) {
			content = append(content, parts[number]...)
		}
		m.objects[key] = content
		delete(m.uploads, key)
		fmt.Fprintf(w, "<CompleteMultipartUploadResult><Bucket>%s</Bucket></CompleteMultipartUploadResult>", Bucket)
	default:
		delete(m.uploads, key)
		w.WriteHeader(http.StatusNoContent)
	}
}

// readBody returns a request's content. Over plain HTTP, an upload comes in signed chunks, each of
// the form "SIZE;chunk-signature=...\r\nDATA\r\n".
func readBody(r *http.Request) []byte {
	var content bytes.Buffer
	if r.Header.Get("X-Amz-Decoded-Content-Length") == "" {
		content.ReadFrom(r.Body)
		return content.Bytes()
	}
	for chunks := bufio.NewReader(r.Body); ; {
		line, _ := chunks.ReadString('\n')
		digits, _, _ := strings.Cut(line, ";")
		size, _ := strconv.ParseInt(digits, 16, 64)
		if size == 0 {
			return content.Bytes()
		}
		io.CopyN(&content, chunks, size)
		chunks.Discard(len("\r\n"))
	}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
}
