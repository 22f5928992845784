package wiretest

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// WithoutOmit returns a page query that asks for whole records. Any other query is returned as it is.
func WithoutOmit(query []byte) []byte {
	d := codec.NewDecoder(query)
	if kind, _ := command.DecodeQueryKind(&d); kind != command.Page {
		return query
	}
	q, err := command.DecodePageQuery(&d)
	if err != nil {
		return query
	}
	q.Omit = nil
	return command.AppendPageQuery(nil, q)
}
