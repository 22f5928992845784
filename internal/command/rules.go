package command

import "github.com/syncsh/syncsh/internal/codec"

// Rules says how a deployed script is run. An upgrade leaves that as it is, until a deploy renews it.
type Rules struct {
	Script     string
	Version    int          // the machine version whose rules it follows
	Prototypes []Strictness // those that it defines, sorted by name
}

// Strictness says whether a prototype, and each of its instances, checks the arguments of clients.
type Strictness struct {
	Object string
	Strict bool
	// Unenforced is set if it has annotations that only its script's rules keep from being enforced.
	Unenforced bool
}

// AppendListRules appends a query whose result has one value for each deployed script. A user who may not
// read everything gets only the prototypes that they may see, and the scripts of those.
func AppendListRules(b []byte) []byte {
	return codec.AppendUint(codec.AppendArrayLen(b, queryLengths[ListRules]), uint64(ListRules))
}

// AppendRules appends the values of a ListRules result: [script, version, [[object, strict, unenforced]...]] for each script.
func AppendRules(b []byte, list []Rules) []byte {
	b = codec.AppendArrayLen(b, len(list))
	for _, r := range list {
		b = codec.AppendArrayLen(b, 3)
		b = codec.AppendString(b, r.Script)
		b = codec.AppendInt(b, int64(r.Version))
		b = codec.AppendArrayLen(b, len(r.Prototypes))
		for _, p := range r.Prototypes {
			b = codec.AppendArrayLen(b, 3)
			b = codec.AppendString(b, p.Object)
			b = codec.AppendBool(b, p.Strict)
			b = codec.AppendBool(b, p.Unenforced)
		}
	}
	return b
}

// DecodeRules is the inverse of AppendRules.
func DecodeRules(values []byte) ([]Rules, error) {
	r := codec.NewReader(values)
	list := codec.List(&r, func(r *codec.Reader) Rules {
		r.Array(3)
		return Rules{Script: r.String(), Version: int(r.Int()), Prototypes: codec.List(r, readStrictness)}
	})
	return list, r.End()
}

func readStrictness(r *codec.Reader) Strictness {
	r.Array(3)
	return Strictness{Object: r.String(), Strict: r.Bool(), Unenforced: r.Bool()}
}
