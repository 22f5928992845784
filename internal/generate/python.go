package generate

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// Python generates a self-contained Python client.
func Python(objects []command.Object, signatures *signature.Signatures) []byte {
	return python.write(objects, signatures)
}

// pyPragmas exclude the file from a project's linting and let it pass mypy --strict,
// although typed methods return the result of an untyped call.
const pyPragmas = "# ruff: noqa\n# mypy: disable-error-code=\"no-any-return\"\n"

var python = &language{
	head:    "# Written by `syncsh generate py`: run that again instead of editing this.\n" + pyPragmas,
	modules: pythonModules,
	join:    joinPython,
	export:  "\n%[2]s = _%[1]s\n",
	reserved: `Any Authorization BaseException Basic BrokenPipeError Cluster Condition ConnectionResetError Event Exception False GET HeldLock
		HTTPConnection HTTPException HTTPSConnection ID Idempotency Iterator Key Last Literal None OSError POST ReservedJob RuntimeError
		StopAsyncIteration SyncshError True TypeError TypedDict ValueError`,
	dunder: true,
	keywords: `False None True and as assert async await break class continue def del elif else except finally for from global if import
		in is lambda nonlocal not or pass raise return self try while with yield`,
	plain: map[signature.Kind]string{
		signature.Any: "Any", signature.Nil: "None", signature.Boolean: "bool", signature.Number: "float",
		signature.Integer: "int", signature.String: "str",
	},
	list: "list[%s]", texts: "dict[str, %s]", keyed: "dict[%s, %s]", table: "list[%[1]s] | dict[Any, %[1]s]",
	literal: func(text string) string {
		switch {
		case text == "true":
			return "Literal[True]"
		case text == "false":
			return "Literal[False]"
		case strings.Contains(text, ".") && text[0] != '"':
			return "float"
		}
		return "Literal[" + text + "]"
	},
}

func init() { // avoids an initialisation cycle
	python.record, python.writeObject, python.writeAsync, python.writeRecord = pyFields, pyObject, pyAsyncObject, pyRecord
}

func pyDoc(indent, text string) string {
	if text == "" {
		return ""
	}
	text = `"""` + strings.NewReplacer(`\`, `\\`, `"""`, `\"\"\"`).Replace(text)
	if strings.Contains(text, "\n") || strings.HasSuffix(text, `"`) {
		text += "\n"
	}
	return indented(text+`"""`, indent) + "\n"
}

func pyObject(c *client, class string, o command.Object, methods []method) {
	submit := "submit"
	for slices.ContainsFunc(methods, func(m method) bool { return m.called == submit }) {
		submit += "_"
	}
	pyClass(c, class, o, methods, pyStyle{"def", "self.__cluster.call", "self.__cluster.query", "%s", fmt.Sprintf(pySubmit, submit, class)})
	methods = slices.Clone(methods)
	for i := range methods {
		methods[i].doc = ""
	}
	futures := pyStyle{"def", "self.__cluster.submit", "self.__cluster._submit_query", "_Future[%s]", ""}
	pyClass(c, "_Submit_"+class, command.Object{Name: o.Name}, methods, futures)
}

const pySubmit = `
    @property
    def %s(self) -> _Submit_%s:
        """The same methods, returning a concurrent.futures.Future instead of waiting."""
        return _Submit_%[2]s(self.__cluster, self.__name)
`

func pyAsyncObject(c *client, class string, o command.Object, methods []method) {
	o.Doc = class + " for asyncio."
	pyClass(c, c.class("Async "+class), o, methods, pyStyle{"async def", "await self.__cluster.acall", "await self.__cluster.aquery", "%s", ""})
}

// pyStyle distinguishes the blocking, future and async classes of an object.
type pyStyle struct {
	def, call, query string
	result           string // format of a method's result type
	members          string // written before the methods, whose names could shadow a decorator
}

func pyClass(c *client, class string, o command.Object, methods []method, style pyStyle) {
	doc := pyDoc("    ", o.Doc)
	if doc != "" {
		doc += "\n"
	}
	hidden := slices.DeleteFunc(strings.Fields("bool dict float int list str tuple"), func(builtin string) bool {
		return !slices.ContainsFunc(methods, func(m method) bool { return m.called == builtin })
	})
	if len(hidden) > 0 {
		c.WriteString("\n\nimport builtins\n")
	}
	fmt.Fprintf(c, "\n\nclass %s:\n%s    def __init__(self, cluster: Cluster, name: str = %s):\n", class, doc, quoted(o.Name))
	c.WriteString("        self.__cluster, self.__name = cluster, name\n" + style.members)
	for _, m := range methods {
		params := joined(append([]param{{name: "self"}}, m.params...), func(p param) string {
			p.typ = pyQualified(p.typ, hidden)
			return pyParam(p)
		})
		args := joined(m.params, func(p param) string {
			if p.rest {
				return "*" + p.name
			}
			return p.name
		})
		if args != "" {
			args = ", " + args
		}
		if n := m.returns(); n != 1 {
			args += fmt.Sprintf(", returns=%d", n)
		}
		via := style.call
		if m.via == "query" {
			via = style.query
		}
		fmt.Fprintf(c, "\n    %s %s(%s) -> %s:\n%s        return %s(self.__name, %s%s)\n", style.def, m.called, params,
			fmt.Sprintf(style.result, pyQualified(c.pyResults(m), hidden)), pyDoc("        ", m.doc), via, quoted(m.name), args)
	}
	if isLock(o) {
		c.WriteString(pyHold)
	}
	if isQueue(o) {
		c.WriteString(pyConsume)
	}
}

var pyToken = regexp.MustCompile(`"(\\.|[^"\\])*"|\w+`)

// pyQualified prefixes "builtins." to the types in typ that a method name shadows.
func pyQualified(typ string, hidden []string) string {
	return pyToken.ReplaceAllStringFunc(typ, func(token string) string {
		if slices.Contains(hidden, token) {
			return "builtins." + token
		}
		return token
	})
}

const pyHold = `
    def hold(
        self, name: str, owner: str | None = None, ttl: float = 10, *, wait: float | None = None, on_lost: typing.Callable[[], object] | None = None
    ) -> HeldLock:
        """Holds and renews a lock inside a "with" or "async with" block.

        Waits in line for up to wait seconds, by default forever, then raises SyncshError "locked".
        """
        return HeldLock(self.__cluster, self.__name, name, owner, ttl, wait, on_lost)
`

const pyConsume = `
    def consume(self, seconds: float = 30, delay: float = 1, timeout: float | None = None) -> _Consumer:
        """Yields a ReservedJob for each job, to "for" or "async for". Ends when none has come for timeout seconds.

        The job of a dead consumer is delivered again after seconds, a failed one after delay.
        """
        return _Consumer(self.__cluster, self.__name, seconds, delay, timeout)
`

func pyParam(p param) string {
	typ := p.typ
	if p.nullable && !p.rest && typ != "Any" {
		typ += " | None"
	}
	switch {
	case typ == "":
		return p.name
	case p.rest:
		return "*" + p.name + ": " + typ
	case p.optional:
		return p.name + ": " + typ + " = None"
	}
	return p.name + ": " + typ
}

// pyResults returns the type of a method's result.
func (c *client) pyResults(m method) string {
	switch {
	case len(m.results) == 0:
		return "Any"
	case m.returns() == 1:
		return c.orNil(m.results[0])
	case m.results[len(m.results)-1].Name == "...": // Python can't type a tuple with a fixed head and a variadic tail
		return "tuple[Any, ...]"
	}
	return "tuple[" + joined(m.results, c.orNil) + "]"
}

// pyRecord writes a TypedDict in the functional syntax, which allows any field name.
func pyRecord(c *client, class string, fields []signature.Field) {
	var required, optional []signature.Field
	for _, f := range fields {
		if mayBeNil(f, c.types) { // a nil field is absent from a table
			optional = append(optional, f)
		} else {
			required = append(required, f)
		}
	}
	switch {
	case len(optional) == 0:
		pyTypedDict(c, class, required, "True")
	case len(required) == 0:
		pyTypedDict(c, class, optional, "False")
	default: // NotRequired needs Python 3.11
		pyTypedDict(c, "_"+class+"Required", required, "True")
		pyTypedDict(c, "_"+class+"Optional", optional, "False")
		fmt.Fprintf(c, "\n\nclass %s(_%[1]sRequired, _%[1]sOptional):\n    pass\n", class)
	}
}

func pyTypedDict(c *client, name string, fields []signature.Field, total string) {
	fmt.Fprintf(c, "\n\n%s = TypedDict(\n    \"%[1]s\",\n    {\n", name)
	for _, f := range fields {
		fmt.Fprintf(c, "        %s: %s,\n", quoted(f.Name), quoted(c.typeOf(f.Type)))
	}
	fmt.Fprintf(c, "    },\n    total=%s,\n)\n", total)
}

func pyFields(*client, []signature.Field) string { return "dict[str, Any]" }
