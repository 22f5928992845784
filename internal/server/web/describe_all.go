package web

import (
	"bytes"
	"fmt"
	"net/http"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/generate"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// describeAll calls use with a description of all objects, for one request at a time.
func (s *Server) describeAll(r *http.Request, a *account, o *options, use func(*command.Description, api.QueryFunc) error) error {
	ctx, cancel := o.within(r.Context())
	defer cancel()
	return s.descriptions.documents.run(ctx, a, o.mode, func(query api.QueryFunc) error {
		res, err := query(command.AppendCatalogQuery(nil, command.CatalogQuery{Others: command.AllObjects}))
		if err != nil {
			return err
		}
		all, err := command.DecodeCatalogResult(res.Values)
		if err != nil {
			return err
		}
		held := sizeOf(all)
		s.previews.held.Add(held)
		defer s.previews.held.Add(-held)
		return use(&all.Description, query)
	})
}

// getObjects handles GET /v1/objects. The response matches `syncsh scripts --json`.
func (s *Server) getObjects(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	var list []api.ScriptEntry
	var held int64
	err := s.describeAll(r, a, o, func(d *command.Description, query api.QueryFunc) error {
		rules, err := api.Rules(query)
		if err != nil {
			return err
		}
		list = api.ScriptList(d, rules)
		held = sizeOf(list) + sendBytes
		if !s.answers.room(int(held - sendBytes)) {
			return errNotTaken
		}
		s.answers.add(held)
		return nil
	})
	if err != nil {
		return err
	}
	defer s.answers.add(-held)
	w.Header().Set("Content-Type", "application/json")
	sendScripts(w, list)
	return nil
}

// sendScripts writes a list as JSON, a few objects at a time, because the text repeats a prototype's
// methods for each instance. It stops if the client is gone.
func sendScripts(w http.ResponseWriter, list []api.ScriptEntry) {
	var b bytes.Buffer
	encode := func(v any) {
		api.WriteJSON(&b, v)    // can't fail for these types
		b.Truncate(b.Len() - 1) // the newline
	}
	b.WriteByte('[')
	for i, script := range list {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(`{"name":`)
		encode(script.Name)
		fmt.Fprintf(&b, `,"bytes":%d,"objects":[`, script.Bytes)
		for k, object := range script.Objects {
			if k > 0 {
				b.WriteByte(',')
			}
			encode(object)
			if b.Len() < sendBytes {
				continue
			}
			if send(w, b.Bytes()) != nil {
				return
			}
			b.Reset()
		}
		fmt.Fprintf(&b, `],"sha256":"%s"}`, script.Hash)
	}
	b.WriteString("]\n")
	send(w, b.Bytes())
}

// getOpenAPI handles GET /v1/openapi.json. While it is built, the document counts as query memory.
func (s *Server) getOpenAPI(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	var text []byte
	err := s.describeAll(r, a, o, func(d *command.Description, _ api.QueryFunc) (err error) {
		queries := s.previews.held
		memory := generate.Memory{BytesMax: int(queries.Limit()), Add: func(n int) { queries.Add(int64(n)) }}
		text, err = memory.OpenAPI(d.Objects, signature.Read(d), scheme+r.Host, s.Build)
		return err
	})
	if err != nil {
		return err
	}
	return s.answers.reply(w, http.StatusOK, "application/json", append(text, '\n'))
}
