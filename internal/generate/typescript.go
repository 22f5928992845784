package generate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// TypeScript generates a self-contained TypeScript client.
func TypeScript(objects []command.Object, signatures *signature.Signatures) []byte {
	return typescript.write(objects, signatures)
}

var typescript = &language{
	head:    "// Written by `syncsh generate ts`: run that again instead of editing this.\n/* eslint-disable */\n",
	modules: typescriptModules,
	join:    joinTypeScript,
	export:  "\nexport { _%s as %s };\n",
	reserved: `AbortController AbortSignal Array Ask AsyncGenerator Authorization Awaited Basic Call Change Cluster ConsumeOptions Date
		ECONNREFUSED Emitted Error Event FORMS GET HeldLock HoldOptions ID Idempotency Infinity JSON Key LINES Last Map Math NonNullable Number
		Object POST Problem Promise Record ReservedJob ReturnType SILENCE SIZE SPEED String SyncshError TRY TextDecoder Uint8Array`,
	keywords: `arguments await break case catch class const constructor continue debugger default delete do else enum eval export extends
		false finally for function if implements import in instanceof interface let new null package private protected public return
		static super switch this throw true try typeof var void while with yield`,
	plain: map[signature.Kind]string{
		signature.Any: "any", signature.Nil: "null", signature.Boolean: "boolean", signature.Number: "number",
		signature.Integer: "number", signature.String: "string",
	},
	list: "Array<%s>", texts: "Record<string, %s>", keyed: "Map<%s, %s>", table: "Array<%[1]s> | Record<string, %[1]s> | Map<any, %[1]s>",
	literal: func(text string) string { return text },
}

func init() { // avoids an initialisation cycle
	typescript.record, typescript.writeObject, typescript.writeRecord = tsFields, tsObject, tsRecord
}

func tsDoc(indent, text string) string {
	if text == "" {
		return ""
	}
	text = strings.ReplaceAll(text, "*/", "*\\/")
	if !strings.Contains(text, "\n") {
		return indent + "/** " + text + " */\n"
	}
	return indent + "/**\n" + indented(text, indent+" * ") + "\n" + indent + " */\n"
}

func tsObject(c *client, class string, o command.Object, methods []method) {
	fmt.Fprintf(c, "\n%sexport class %s {\n  #cluster: Cluster;\n  #name: string;\n\n", tsDoc("", o.Doc), class)
	fmt.Fprintf(c, "  constructor(cluster: Cluster, name = %s) {\n    this.#cluster = cluster;\n    this.#name = name;\n  }\n", quoted(o.Name))
	for _, m := range methods {
		params := joined(m.params, func(p param) string {
			switch {
			case p.rest:
				return "..." + p.name + ": Array<" + p.typ + ">"
			case p.optional && p.typ != "any":
				return p.name + "?: " + p.typ + " | null"
			case p.optional:
				return p.name + "?: any"
			case p.nullable && p.typ != "any":
				return p.name + ": " + p.typ + " | null"
			}
			return p.name + ": " + p.typ
		})
		args := joined(m.params, func(p param) string {
			if p.rest {
				return "..." + p.name
			}
			return p.name
		})
		returns := ""
		if n := m.returns(); n != 1 {
			returns = fmt.Sprintf(", %d", n)
		}
		fmt.Fprintf(c, "\n%s  %s(%s): Promise<%s> {\n    return this.#cluster.%s(this.#name, %s, [%s]%s);\n  }\n",
			tsDoc("  ", m.doc), m.called, params, c.tsResults(m), m.via, quoted(m.name), args, returns)
	}
	if isLock(o) {
		c.WriteString(tsHold)
	}
	if isQueue(o) {
		c.WriteString(tsConsume)
	}
	c.WriteString("}\n")
}

const tsHold = `
  /** Waits for a lock, renews it while work runs, and releases it. Rejects with the code "lock_lost" if it was lost meanwhile. */
  hold<T>(name: string, work: (lock: HeldLock) => T, options?: HoldOptions): Promise<Awaited<T>> {
    return holdLock(this.#cluster, this.#name, name, work, options);
  }
`

const tsConsume = `
  /** Passes jobs to work, one at a time, until options.signal aborts. A job is acknowledged when work returns, and retried if it throws. */
  consume<T = any>(work: (job: ReservedJob<T>) => unknown, options?: ConsumeOptions): Promise<void> {
    return consumeQueue(this.#cluster, this.#name, work, options);
  }
`

// tsResults returns the type of a method's result.
func (c *client) tsResults(m method) string {
	switch {
	case len(m.results) == 0:
		return "any"
	case m.returns() == 1:
		return c.orNil(m.results[0])
	}
	labels := true // a tuple must label all of its elements or none
	for _, f := range m.results {
		labels = labels && (f.Name == "..." || identifier.MatchString(f.Name))
	}
	return "[" + joined(m.results, func(f signature.Field) string {
		label := ""
		if labels {
			label = c.language.named(f.Name) + ": "
		}
		if f.Name == "..." {
			f.Optional = false
			if labels {
				label = "more: "
			}
			return "..." + label + "Array<" + c.typeOf(f.Type) + ">"
		}
		return label + c.orNil(f)
	}) + "]"
}

func tsRecord(c *client, class string, fields []signature.Field) {
	fmt.Fprintf(c, "\nexport interface %s {\n", class)
	for _, f := range fields {
		fmt.Fprintf(c, "%s  %s;\n", tsDoc("  ", f.Doc), c.tsField(f))
	}
	c.WriteString("}\n")
}

func tsFields(c *client, fields []signature.Field) string {
	var once []signature.Field
	for _, f := range fields {
		if !slices.Contains(fieldNames(once), f.Name) {
			once = append(once, f)
		}
	}
	return "{ " + strings.ReplaceAll(joined(once, c.tsField), "\n", " ") + " }"
}

func (c *client) tsField(f signature.Field) string {
	name := f.Name
	if !identifier.MatchString(name) {
		name = quoted(name)
	}
	if mayBeNil(f, c.types) { // a nil field is absent from a table
		name += "?"
	}
	return name + ": " + c.typeOf(f.Type)
}
