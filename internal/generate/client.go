package generate

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// client is a typed client that is being written: what calls a cluster, which is a file
// of its language, then a class for each object and the records that its methods use.
type client struct {
	strings.Builder
	language *language
	types    signature.Types
	taken    map[string]bool   // names of classes, and what the language's file uses
	records  map[string]string // classes of the scripts, as they are called here
	order    []string          // of the records, as they were first used

	depth, aliases int // of the type that is being written
}

// language is what differs between clients.
type language struct {
	head    string
	modules string // of the runtime
	join    func(modules string) string
	export  string // format that gives a class of the runtime its public name
	// reserved can't name a class. A new word here renames the class of an object with that
	// name, so the runtime uses qualified names where it can.
	reserved string
	keywords string // that can't name a parameter or a method
	dunder   bool   // names that start with two underscores are special
	plain    map[signature.Kind]string
	// These get the types of parts as text.
	list, texts, table string // lists, tables with keys that are text, tables with others
	keyed              string // tables whose keys are numbers or booleans; it gets the key's type first
	literal            func(text string) string
	record             func(c *client, fields []signature.Field) string
	writeObject        func(c *client, class string, o command.Object, methods []method)
	writeAsync         func(c *client, class string, o command.Object, methods []method) // nil: objects have one class
	writeRecord        func(c *client, class string, fields []signature.Field)
}

// method is one as the languages write it.
type method struct {
	name    string // as the cluster knows it
	called  string // as the language can call it
	doc     string
	via     string // "call" or "query"
	params  []param
	results []signature.Field
}

type param struct {
	name, typ string
	optional  bool // it can be left out
	nullable  bool
	rest      bool // all that follow
}

func (l *language) write(objects []command.Object, signatures *signature.Signatures) []byte {
	c := &client{language: l, types: signatures.Types, taken: map[string]bool{}, records: map[string]string{}}
	for _, name := range strings.Fields(l.reserved) {
		c.taken[name] = true
	}
	modules := l.modules
	if slices.ContainsFunc(objects, isLock) || slices.ContainsFunc(objects, isQueue) {
		modules += " recipes"
	}
	c.WriteString(l.head + l.join(modules))
	classes := make([]string, len(objects)) // named before records are
	for i, o := range objects {
		classes[i] = c.class(o.Name)
	}
	for i, o := range objects {
		o.Doc = signature.Text(o.Doc)
		l.writeObject(c, classes[i], o, c.methods(o, signatures))
	}
	for i := 0; i < len(c.order); i++ { // writing one may use others
		l.writeRecord(c, c.records[c.order[i]], c.types[c.order[i]].Fields)
	}
	for i, o := range objects { // last, so that their names displace no other
		if l.writeAsync != nil {
			l.writeAsync(c, classes[i], o, c.methods(o, signatures))
		}
	}
	for _, name := range []string{"Mirror", "LocalNode"} { // not reserved: an object's class may already have the name
		fmt.Fprintf(c, l.export, name, c.class(name))
	}
	return []byte(strings.ToValidUTF8(strings.ReplaceAll(c.String(), "\x00", " "), "\uFFFD")) // comments may hold any bytes
}

var (
	word       = regexp.MustCompile(`[A-Za-z0-9]+`)
	identifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)
)

// class makes a name for a class: TryLock of try_lock.
func (c *client) class(name string) string {
	var b strings.Builder
	for _, w := range word.FindAllString(name, -1) {
		b.WriteString(strings.ToUpper(w[:1]) + w[1:])
	}
	class := b.String()
	if !identifier.MatchString(class) {
		class = "Object" + class
	}
	for c.taken[class] {
		class += "_"
	}
	c.taken[class] = true
	return class
}

// named is a name that is no word of the language.
func (l *language) named(name string) string {
	if slices.Contains(strings.Fields(l.keywords), name) {
		return name + "_"
	}
	if l.dunder && strings.HasPrefix(name, "__") {
		return "lua" + name
	}
	return name
}

// distinct turns Lua's names into names that are legal in the language and differ from each
// other. Those that are legal as they are keep their spelling.
func (l *language) distinct(names []string) []string {
	out, taken := make([]string, len(names)), map[string]bool{}
	for i, name := range names {
		if identifier.MatchString(name) && l.named(name) == name && !taken[name] {
			out[i], taken[name] = name, true
		}
	}
	for i, name := range names {
		if out[i] != "" {
			continue
		}
		if name == "..." {
			name = "more"
		}
		base := l.named(name)
		name = base
		for n := 2; taken[name]; n++ {
			name = fmt.Sprint(base, n)
		}
		out[i], taken[name] = name, true
	}
	return out
}

func fieldNames(fields []signature.Field) []string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}
	return names
}

func (c *client) methods(o command.Object, signatures *signature.Signatures) []method {
	var list []method
	o.Methods = slices.DeleteFunc(methods(o), func(m command.Method) bool {
		return !identifier.MatchString(m.Name) // one of a script that takes pains to
	})
	called := c.language.distinct(o.MethodNames())
	for i, m := range o.Methods {
		s := signatures.Of(o.Name, m)
		out := method{name: m.Name, called: called[i], doc: s.Doc, via: "call", results: s.Returns}
		if m.Kind == command.QueryOnly {
			out.via = "query"
		}
		if rest := slices.Index(fieldNames(s.Returns), "..."); rest >= 0 {
			out.results = s.Returns[:rest+1]
		}
		for i, name := range c.language.distinct(fieldNames(s.Params)) {
			f := s.Params[i]
			out.params = append(out.params, param{name: name, typ: c.typeOf(f.Type), nullable: mayBeNil(f, c.types), rest: f.Name == "..."})
		}
		for i := len(out.params) - 1; i >= 0 && out.params[i].nullable; i-- {
			out.params[i].optional = true
		}
		list = append(list, out)
	}
	return list
}

// Aliases are written as what they stand for. These bound what they make of one type: how
// deep they stand in one another, and how many there are.
const (
	aliasDepthMax = 8
	aliasesMax    = 1000
)

// enterAlias reports whether another alias may be expanded; then leaveAlias must follow.
func (c *client) enterAlias() bool {
	if c.depth == 0 {
		c.aliases = 0
	}
	if c.aliases++; c.depth >= aliasDepthMax || c.aliases > aliasesMax {
		return false
	}
	c.depth++
	return true
}

func (c *client) leaveAlias() { c.depth-- }

// typeOf writes a type.
func (c *client) typeOf(t signature.Type) string {
	l := c.language
	if t.Kind == signature.Named {
		if c.types[t.Text].Kind == signature.Record {
			return c.recordOf(t.Text)
		}
		if !c.enterAlias() {
			return l.plain[signature.Any]
		}
		defer c.leaveAlias()
		t = c.types.Resolve(t)
	}
	parts := make([]string, len(t.Of))
	for i, o := range t.Of {
		parts[i] = c.typeOf(o)
	}
	switch t.Kind {
	case signature.Literal:
		return l.literal(t.Text)
	case signature.List:
		return fmt.Sprintf(l.list, parts[0])
	case signature.Map:
		switch c.types.Resolve(t.Of[0]).Kind {
		case signature.String:
			return fmt.Sprintf(l.texts, parts[1])
		case signature.Integer, signature.Number, signature.Boolean:
			return fmt.Sprintf(l.keyed, parts[0], parts[1])
		case signature.Any:
			return l.plain[signature.Any]
		}
		return fmt.Sprintf(l.table, parts[1])
	case signature.Record:
		return l.record(c, t.Fields)
	case signature.Union:
		if any := l.plain[signature.Any]; slices.Contains(parts, any) {
			return any
		}
		var different []string // integer and number may be the same
		for _, p := range parts {
			if !slices.Contains(different, p) {
				different = append(different, p)
			}
		}
		return strings.Join(different, " | ")
	case signature.Function:
		return l.plain[signature.Any]
	}
	return l.plain[t.Kind]
}

// recordOf is the name of a class of the scripts.
func (c *client) recordOf(name string) string {
	if c.records[name] == "" {
		c.records[name] = c.class(name)
		c.order = append(c.order, name)
	}
	return c.records[name]
}

// orNil writes the type of a field that may be nil.
func (c *client) orNil(f signature.Field) string {
	typ := c.typeOf(f.Type)
	if f.Optional && typ != c.language.plain[signature.Any] {
		typ += " | " + c.language.plain[signature.Nil]
	}
	return typ
}

// joined writes a list, a part for each element.
func joined[T any](list []T, write func(T) string) string {
	texts := make([]string, len(list))
	for i, e := range list {
		texts[i] = write(e)
	}
	return strings.Join(texts, ", ")
}

// quoted writes a text as JSON does, which all languages here read.
func quoted(text string) string {
	b, err := json.Marshal(text)
	if err != nil {
		panic("generate: " + err.Error()) // texts can't fail
	}
	return string(b)
}

// returns is what the runtime is asked for: 1 for the value, another number for a list of at
// least so many.
func (m method) returns() int {
	n := len(m.results)
	switch more := n > 0 && m.results[n-1].Name == "..."; {
	case more && n <= 2: // two would be one and what follows
		return 0
	case more:
		return n - 1
	}
	return max(n, 1)
}

// indented puts something before each line.
func indented(text, with string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(with+line, " ")
	}
	return strings.Join(lines, "\n")
}
