package web

import (
	"bytes"
	"context"
	"fmt"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/server/node"
)

// occupy blocks a gate until the returned function is called.
func (s *site) occupy(g *gate) (leave func()) {
	entered, done := make(chan struct{}), make(chan struct{})
	go g.run(context.Background(), &account{client: s.member}, client.Stale, func(catalog.QueryFunc) error {
		close(entered)
		<-done
		return nil
	})
	<-entered
	return func() { close(done) }
}

// Descriptions of all objects wait for each other, but calls don't wait for them.
func TestDocumentsTakeTurns(t *testing.T) {
	s := newSite(t, node.Config{})
	leave := s.occupy(&s.web.descriptions.documents)
	for _, path := range []string{"/v1/openapi.json", "/v1/objects"} {
		if status, text := s.ask("GET "+path+"?timeout=50ms", ""); status == 200 {
			t.Errorf("%s did not wait for its turn: %.80s", path, text)
		}
	}
	s.expect(200, `/"values":\[1\]`, "POST /v1/call/counter/inc", "")
	leave()
	s.expect(200, "/counter/inc", "GET /v1/openapi.json", "")
	s.expect(200, `/"name":"counter"`, "GET /v1/objects", "")
	if held := s.node.QueryMemory().Load(); held != 0 {
		t.Errorf("%d bytes of query memory are still held", held)
	}
}

// However many calls arrive before the server knows the scripts, or after those have changed, one of them reads the scripts.
// Looking up a new instance needs no turn.
func TestFirstCallsReadTheScriptsOnce(t *testing.T) {
	s := newSite(t, node.Config{})
	server := s.serverOfClient()
	a := server.users[""]
	for _, script := range []string{"dict", "queue"} {
		s.deploy(script)
		found := make([]*description, 20)
		var wg sync.WaitGroup
		for i := range found {
			wg.Go(func() { found[i], _ = a.describe(t.Context(), &options{}, script, true) })
		}
		wg.Wait()
		for _, d := range found {
			if d == nil || d != found[0] || !d.exists() {
				t.Fatalf("%s: got the descriptions %v, want 20 times the same", script, found)
			}
		}
	}
	s.expect(204, "", "PUT /v1/objects/hits", `{"prototype":"counter"}`)
	defer s.occupy(&server.descriptions.catalogs)()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if d, err := a.describe(ctx, &options{}, "hits", true); err != nil || !d.exists() {
		t.Errorf("a new instance: got %v, %v", d, err)
	}
}

// A list that is sent in parts has the same text as one that is encoded at once.
func TestScriptsAreSentInParts(t *testing.T) {
	list := []catalog.ScriptEntry{{Name: "<a>.lua", Bytes: 7, Hash: "ab"}, {Name: "b.lua", Objects: []catalog.ObjectEntry{}, Hash: "cd"}}
	for i := range sendBytes / 10 {
		list[0].Objects = append(list[0].Objects, catalog.ObjectEntry{Name: fmt.Sprint("o", i), Version: 1, Methods: []string{"get"}})
	}
	var want bytes.Buffer
	if err := jsonvalue.WriteLine(&want, list); err != nil {
		t.Fatal(err)
	}
	got := &largestWrite{ResponseRecorder: httptest.NewRecorder()}
	sendScripts(got, list)
	if got.Body.String() != want.String() {
		t.Errorf("got %.200s, want %.200s", got.Body, &want)
	}
	if got.capacity >= want.Len() {
		t.Errorf("a buffer of %d bytes held a text of %d", got.capacity, want.Len())
	}
}

// largestWrite notes the largest buffer that it was given.
type largestWrite struct {
	*httptest.ResponseRecorder
	capacity int
}

func (w *largestWrite) Write(b []byte) (int, error) {
	w.capacity = max(w.capacity, cap(b))
	return w.ResponseRecorder.Write(b)
}
