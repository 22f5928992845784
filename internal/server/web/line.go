package web

import (
	"cmp"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// answerLine responds to a batch of one call, which is what the Python and TypeScript clients send most.
// The call runs like that of POST /v1/call.
func (x *exchange) answerLine(text []byte) error {
	if err := x.a.needCatalog(x.request, x.by, x.o); err != nil {
		return x.a.rejectedBatch(1, err)
	}
	x.w.Header()["Content-Type"] = jsonLines
	var j *job
	held, err := x.a.bodies().takeValues(text)
	defer x.a.bodies().release(held)
	if err == nil {
		j, err = x.executeLine(text)
	}
	if j != nil && j.leave == nil && !x.served { // the server has not admitted it
		return err
	}
	x.note(err, j != nil)
	if x.aborted || x.unavailable != nil {
		x.fail(err)
		return nil
	}
	size := envelopeBytes
	if err == nil {
		size += len(j.res.Values)
	}
	out := x.appendOutcome(make([]byte, 0, size), j, err)
	j.recycle()
	x.a.answers().send(x.w, append(out, '\n')) // an error means that the client is gone
	return nil
}

// executeLine is execute for the text of a line.
func (x *exchange) executeLine(text []byte) (*job, error) {
	c, err := x.parseCall(text)
	if err != nil {
		return nil, err
	}
	c.borrows = true
	x.startKeepalive(nil, 0)
	return x.execute(&c)
}

// parseCall parses a line that must be a call.
func (x *exchange) parseCall(text []byte) (call, error) {
	if c, ok := x.flatCall(text); ok {
		return c, nil
	}
	v, via, err := x.parseLine(text, nil)
	if err != nil {
		return call{}, err
	}
	c, err := x.callOf(v)
	c.via = via
	return c, err
}

// flatArgsBytes is enough for the encoded arguments of most calls.
const flatArgsBytes = 64

// flatCall is a cheaper parseLine and callOf for the usual line: a permitted call whose arguments are scalars.
func (x *exchange) flatCall(text []byte) (c call, ok bool) {
	if x.args == nil {
		x.args = make([]byte, 0, flatArgsBytes)
	}
	c.object, c.method, c.encoded, ok = jsonvalue.ParseFlatCall(x.args, text)
	return c, ok && x.o.checkPublic(c.object, c.method) == nil
}

// parseLine parses a line. It also returns the client that sends the line, which is via unless the line names a user.
func (x *exchange) parseLine(text []byte, via *client.Client) (any, *client.Client, error) {
	v, err := parseBody(text)
	if err != nil {
		return nil, nil, err
	}
	as, rest, named := cutUser(v)
	if !named {
		return v, via, nil
	}
	name, err := x.o.lineUser(as)
	if err != nil {
		return nil, nil, err
	}
	return rest, cmp.Or(via, x.a.client).As(strings.Clone(name)), nil // the name shares the line's memory
}

// cutUser separates a line from the user that it names, as in [{"as":"ann"},"counter","inc"] or
// {"drop":"hits","as":"ann"}. It may modify line.
func cutUser(line any) (as, rest any, named bool) {
	switch line := line.(type) {
	case []any:
		if len(line) == 0 {
			break
		}
		first, _ := line[0].(map[string]any)
		if as, named = first["as"]; named && len(first) == 1 {
			return as, line[1:], true
		}
	case map[string]any:
		as, named = line["as"]
		delete(line, "as")
		return as, line, named
	}
	return nil, line, false
}

// callOf converts a line such as ["counter","inc",5] to a call.
func (x *exchange) callOf(line any) (call, error) {
	list, _ := line.([]any)
	if len(list) >= 2 {
		object, ok1 := list[0].(string)
		method, ok2 := list[1].(string)
		if ok1 && ok2 {
			return call{object: object, method: method, args: list[2:]}, x.o.checkPublic(object, method)
		}
	}
	return call{}, badArgument(`invalid batch line: expected an array of object, method and arguments, such as ["counter","inc",5]`)
}

// appendOutcome appends the response to a line, without its newline: err, or else the result of j.
func (x *exchange) appendOutcome(out []byte, j *job, err error) []byte {
	defer x.a.results.release(j)
	if err == nil && !x.a.server.answers.room(len(j.res.Values)) {
		err = j.dropped()
	}
	if err == nil {
		var whole []byte
		if whole, err = appendResult(out, j.res, j); err == nil {
			return whole
		}
	}
	return append(out, x.o.problemOf(err).json()...)
}
