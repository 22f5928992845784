package web

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
)

// Whatever line takes the shortcut for flat calls has the same names and arguments on the general path.
func TestFlatCallsParseLikeOthers(t *testing.T) {
	x := exchange{o: new(options)}
	isFlat := func(text string) bool {
		flat, ok := x.flatCall([]byte(text))
		if !ok {
			return false
		}
		v, via, err := x.parseLine([]byte(text), nil)
		if err != nil || via != nil {
			t.Fatalf("%s is flat, but the general path has the error %v and the client %v", text, err, via)
		}
		c, err := x.callOf(v)
		if err != nil {
			t.Fatalf("%s is flat, but is no call: %v", text, err)
		}
		args, err := client.EncodeArgs(c.args...)
		if err != nil || flat.object != c.object || flat.method != c.method || !bytes.Equal(flat.encoded, args) {
			t.Fatalf("%s: got %s:%s %x, want %s:%s %x (%v)", text, flat.object, flat.method, flat.encoded, c.object, c.method, args, err)
		}
		return true
	}
	for _, text := range []string{`["x","m"]`, ` [ "x" , "m" , "a\n" , -0 , 1.5e3 , true , null ]` + "\r", `["x","m"` + strings.Repeat(",300", 40) + "]"} {
		if !isFlat(text) {
			t.Errorf("%s is not flat", text)
		}
	}
	values := []string{
		`"x"`, `"m"`, `""`, `"\u00e9\ud83d\ude00"`, `"\ud83d"`, "\"\xff\"", `"$bytes"`, `0`, `-0`, `-7`, `0.1`, `1e400`, `1e-400`, `01`,
		`9007199254740991`, `9007199254740993`, `true`, `false`, `null`, `[]`, `["x"]`, `{}`, `{"as":"ann"}`, `{"$number":"nan"}`, ``, `]`,
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		line := []string{`"x"`, `"m"`}[:random.IntN(3)]
		for range random.IntN(4) {
			line = append(line, values[random.IntN(len(values))])
		}
		isFlat(strings.Join(line, ","))
		isFlat("[" + strings.Join(line, ",") + "]")
	}
}

// Requests reuse jobs and their buffers. Each call still gets its own arguments and result, whether or not
// its payload fits in the job.
func TestRecycledJobsKeepCallsApart(t *testing.T) {
	s := newSite(t, node.Config{})
	s.redefine(`function X.replicated:echo(text) return text end`)
	session, serial := s.session(), 1
	var lines, results []string
	for size := 0; size < 2*jobRoomBytes; size += 7 {
		text := strings.Repeat(string(rune('a'+size%26)), size)
		lines = append(lines, `["x","echo","`+text+`"]`)
		results = append(results, `{"values":["`+text+`"]`)
	}
	check := func(lines, results []string) {
		_, body := s.ask("POST /v1/calls", strings.Join(lines, "\n"), fmt.Sprintf("Idempotency-Key: %s.%d", session, serial))
		serial += len(lines)
		got := strings.Split(body, "\n")
		for i, want := range results {
			if len(got) != len(results) || !strings.HasPrefix(got[i], want) {
				t.Fatalf("got %s, want %s in line %d", body, want, i)
			}
		}
	}
	check(lines, results)
	for i := range 20 {
		check(lines[i:i+1], results[i:i+1])
	}
	check(lines, results)
}
