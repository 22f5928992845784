package signature

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// randomProject returns scripts that declare, use, inherit and redeclare each other's names, with and without require.
func randomProject(rng *rand.Rand) (scripts []command.Script) {
	const count = 5
	for i := range count {
		name := func() string {
			if rng.IntN(8) == 0 {
				return fmt.Sprintf("%sT%d_%d", []string{"", "", "", "s1."}[rng.IntN(4)], rng.IntN(count), rng.IntN(3))
			}
			return fmt.Sprintf("T%d_%d", i, rng.IntN(3))
		}
		var b strings.Builder
		if rng.IntN(3) == 0 {
			fmt.Fprintf(&b, "require \"s%d\"\n", rng.IntN(count))
		}
		fmt.Fprintf(&b, "---@class %s: %s\n---@field a %s[]\n\n", name(), name(), name())
		fmt.Fprintf(&b, "---@alias %s %s|%d\n\n", name(), name(), i)
		fmt.Fprintf(&b, "---@class %s<X>\n---@field b X\n\n", name())
		fmt.Fprintf(&b, "---@param x %s<%s>\n---@return %s\nfunction O.query:get(x) end\n", name(), name(), name())
		scripts = append(scripts, command.Script{Name: fmt.Sprintf("s%d.lua", i), Source: b.String()})
	}
	return scripts
}

// Holding only some scripts' annotations at a time changes no type and no signature.
func TestSparseProjectLinksAlike(t *testing.T) {
	private := 0
	for seed := range uint64(300) {
		scripts := randomProject(rand.New(rand.NewPCG(seed, 0)))
		l := newToolLinker(readProject(scripts))
		want := &Signatures{linked: map[Place]typed{}}
		for _, script := range l.scripts {
			want.link(l, script)
		}
		got := Read(&command.Description{Scripts: scripts})
		if !reflect.DeepEqual(got.Types, l.types) || !reflect.DeepEqual(got.linked, want.linked) {
			t.Fatalf("seed %d: got the types\n%v\nwant\n%v", seed, got.Types, l.types)
		}
		sparse := readSparseProject(scripts)
		for i, s := range sparse.scripts {
			if sparse.private[i] && s.runs == nil {
				private++
			}
		}
	}
	if private == 0 {
		t.Error("no script's annotations were dropped")
	}
}

// A Lazy links only the script that it is asked about, and the types are those that a full reading finds.
func TestLazyLinksOneScript(t *testing.T) {
	for seed := range uint64(100) {
		scripts := randomProject(rand.New(rand.NewPCG(seed, 0)))
		lines := strings.Split(strings.TrimSpace(scripts[2].Source), "\n")
		doc := strings.ReplaceAll(strings.Join(lines[len(lines)-3:len(lines)-1], "\n"), "---", "")
		method := command.Method{Params: []string{"x"}, Doc: doc, Line: len(lines)}
		lazy, all := &Lazy{Scripts: scripts}, Read(&command.Description{Scripts: scripts})
		got, types := lazy.Of("s2.lua", method)
		want := all.In("s2.lua", method)
		if !new(Matcher).Same(got.Returns[0], types, want.Returns[0], all.Types) {
			t.Errorf("seed %d: got the result %v, want %v", seed, got.Returns[0], want.Returns[0])
		}
		if !strings.Contains(scripts[2].Source, "require") && len(lazy.read.linked) != 1 {
			t.Errorf("seed %d: %d functions are linked, want 1", seed, len(lazy.read.linked))
		}
	}
}
