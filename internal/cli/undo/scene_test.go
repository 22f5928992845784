package undo

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/undo"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// A scene is a cluster in virtual time, whose nodes keep history.
type scene struct {
	*cluster.Cluster
	t      *testing.T
	client *client.Client
}

// compiled spares the nodes and the replays of all tests compiling the same scripts again.
var compiled = new(luafsm.Memo)

func newScene(t *testing.T, nodes int) *scene {
	return newSceneWith(t, nodes, persist.History{Bytes: 1 << 30})
}

func newSceneWith(t *testing.T, nodes int, history persist.History) *scene {
	s := &scene{t: t}
	s.Cluster = cluster.Start(t, nodes, func(_ int, cfg *node.Config) {
		cfg.Data, cfg.FS, cfg.History = "data", persist.NewMemFS(), history
		cfg.Single = nodes == 1
		cfg.SetMemo(compiled)
	})
	s.AwaitHealthy()
	s.client = s.Dial(client.Config{})
	return s
}

func (s *scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// send sends a command, and returns its index and error.
func (s *scene) send(cmd []byte) (uint64, error) {
	result, err := s.client.Exec(s.t.Context(), client.OpPropose, client.Linearizable, cmd)
	return result.Index, err
}

func (s *scene) mustSend(cmd []byte) uint64 {
	s.t.Helper()
	index, err := s.send(cmd)
	s.must(err)
	return index
}

func (s *scene) encodeCall(method string, args ...any) []byte {
	object, name, _ := strings.Cut(method, ":")
	cmd, err := client.EncodeCall(object, name, args...)
	s.must(err)
	return cmd
}

// call makes a call, such as "shop:add", that must succeed, and returns its index.
func (s *scene) call(method string, args ...any) uint64 {
	s.t.Helper()
	return s.mustSend(s.encodeCall(method, args...))
}

// failingCall makes a call that must fail, and returns its index.
func (s *scene) failingCall(method string, args ...any) uint64 {
	s.t.Helper()
	index, err := s.send(s.encodeCall(method, args...))
	if err == nil {
		s.t.Fatalf("%s has succeeded", method)
	}
	return index
}

// importRows calls a method once for each row of arguments, as "syncsh import" does, and returns the indexes.
func (s *scene) importRows(method string, rows ...[]any) (indexes []uint64) {
	s.t.Helper()
	opened, err := s.client.Exec(s.t.Context(), client.OpPropose, client.Linearizable, command.AppendOpenOrdered(nil))
	s.must(err)
	for i, args := range rows {
		indexes = append(indexes, s.mustSend(command.AppendIn(nil, s.encodeCall(method, args...), command.OpenedSession(opened), uint64(i+1), 0)))
	}
	return indexes
}

func (s *scene) exec(source string, args ...any) uint64 {
	s.t.Helper()
	encoded, err := client.EncodeArgs(args...)
	s.must(err)
	return s.mustSend(command.AppendExec(nil, source, encoded))
}

// deploy accepts the risks that some stories take on purpose.
func (s *scene) deploy(name, source string) uint64 {
	s.t.Helper()
	ctx := client.Ignoring(s.t.Context(), "broken-timer")
	_, index, err := s.client.Deploy(ctx, []client.Script{{Name: name, Source: source}})
	s.must(err)
	return index
}

// read returns the value of a Lua expression as JSON.
func (s *scene) read(expression string) string {
	s.t.Helper()
	values, err := s.client.ExecLuaReadOnly(s.t.Context(), "return "+expression)
	s.must(err)
	text, err := json.Marshal(values[0])
	s.must(err)
	return string(text)
}

func (s *scene) expect(expression, want string) {
	s.t.Helper()
	if got := s.read(expression); got != want {
		s.t.Errorf("%s is %s, expected %s", expression, got, want)
	}
}

var errNotConfirmed = errors.New("not confirmed")

func accept() error { return nil }

// options returns those of an undo without --yes, which reads the first node's directory.
func (s *scene) options(indexes ...uint64) Options {
	return Options{
		Indexes:     indexes,
		Data:        "data",
		Confirm:     func() error { return errNotConfirmed },
		Out:         s.t.Output(),
		FS:          s.Configs[0].FS,
		FreeMemory:  func() int64 { return math.MaxInt64 },
		SpareMemory: func() int64 { return math.MaxInt64 },
		memo:        compiled,
	}
}

// fixing returns the options with --fix for all their indexes.
func fixing(o Options, fix uint64) Options {
	o.Fixes = []command.Fix{{Of: o.Indexes, By: fix}}
	return o
}

func keep(paths ...string) (kept []undo.Kept) {
	for _, text := range paths {
		k := undo.Kept{Text: text}
		for key := range strings.SplitSeq(text, ".") {
			k.Path = append(k.Path, lua.LString(key))
		}
		kept = append(kept, k)
	}
	return kept
}

// adding returns the options with the arguments that a report has printed.
func (s *scene) adding(o Options, arguments string) Options {
	s.t.Helper()
	number := func(text string) uint64 {
		n, err := strconv.ParseUint(text, 10, 64)
		s.must(err)
		return n
	}
	words := strings.Fields(strings.ReplaceAll(strings.TrimPrefix(arguments, "syncsh undo"), "=", " "))
	fixed := len(o.Indexes) // the number of indexes before the last --fix
	for i := 0; i < len(words); i++ {
		word, value := words[i], ""
		if strings.HasPrefix(word, "--") {
			i++
			value = words[i]
		}
		switch from, to, isRange := strings.Cut(word, ".."); {
		case isRange:
			o.Selections = append(slices.Clip(o.Selections), command.Selection{From: number(from), To: number(to)})
		case word == "--by":
			o.Selections[len(o.Selections)-1].By = value
		case word == "--import":
			o.Imports = append(slices.Clip(o.Imports), number(value))
		case word == "--fix":
			o.Fixes = append(slices.Clip(o.Fixes), command.Fix{Of: o.Indexes[fixed:], By: number(value)})
			fixed = len(o.Indexes)
		case word == "--keep":
			o.Keep = slices.Concat(o.Keep, keep(value))
		case word == "--amend":
			o.Amend = append(slices.Clip(o.Amend), value)
		case word == "--skip":
			o.Skip = append(slices.Clip(o.Skip), value)
		case word == "--rerun" && strings.Contains(value, ":"):
			o.Rerun = append(slices.Clip(o.Rerun), value)
		case word == "--rerun":
			o.RerunIndexes = append(slices.Clip(o.RerunIndexes), number(value))
		default:
			o.Indexes = append(slices.Clip(o.Indexes), number(word))
		}
	}
	return o
}

// advised runs an undo that must be refused, and returns what its error says after the given words.
func (s *scene) advised(o Options, words string) string {
	s.t.Helper()
	_, err := s.undo(o)
	_, advice, found := strings.Cut(fmt.Sprint(err), words)
	if !found {
		s.t.Fatalf("the undo returned %v, expected an error with %q", err, words)
	}
	return advice
}

func (s *scene) undo(o Options) (*Report, error) { return Run(s.t.Context(), s.client, o) }

func (s *scene) mustUndo(o Options) *Report {
	s.t.Helper()
	report, err := s.undo(o)
	s.must(err)
	return report
}

// expectRefusal checks that an undo fails with the given text, and that it logs nothing.
func (s *scene) expectRefusal(o Options, text string) *Report {
	s.t.Helper()
	before, err := s.client.NodeStatus(s.t.Context())
	s.must(err)
	report, err := s.undo(o)
	if err == nil || !strings.Contains(err.Error(), text) {
		s.t.Fatalf("the undo returned %v, expected an error with %q", err, text)
	}
	after, err := s.client.NodeStatus(s.t.Context())
	s.must(err)
	if after.Digest != before.Digest {
		s.t.Errorf("the refused undo has changed the state")
	}
	return report
}

// expectFindings compares the kinds and methods of findings, as in "fails shop:pay".
func (s *scene) expectFindings(findings []Finding, want ...string) {
	s.t.Helper()
	var got []string
	for _, f := range findings {
		got = append(got, string(f.Kind)+" "+f.Method)
	}
	if strings.Join(got, ", ") != strings.Join(want, ", ") {
		s.t.Errorf("found %q, expected %q", got, want)
	}
}

// expectBlock checks that an undo is refused even with --yes.
func (s *scene) expectBlock(o Options, want ...string) {
	s.t.Helper()
	o.Confirm = accept
	s.expectFindings(s.expectRefusal(o, "blocked").Blocks, want...)
}

// expectDifference checks that an undo is refused without --yes, and then runs it with that.
func (s *scene) expectDifference(o Options, want ...string) {
	s.t.Helper()
	s.expectFindings(s.expectRefusal(o, errNotConfirmed.Error()).Differences, want...)
	o.Confirm = accept
	s.mustUndo(o)
}

// keepCalling repeats a call from a client of its own, until the result is called. That returns the
// number of calls, none of which may fail.
func (s *scene) keepCalling(method string, args ...any) (stop func() int) {
	c, cmd := s.Dial(client.Config{}), s.encodeCall(method, args...)
	stopped, count := make(chan struct{}), make(chan int)
	go func() {
		for calls := 0; ; calls++ {
			select {
			case <-stopped:
				count <- calls
				return
			case <-time.After(time.Millisecond):
			}
			if _, err := c.Exec(s.t.Context(), client.OpPropose, client.Linearizable, cmd); err != nil {
				s.t.Errorf("a customer's call has failed: %v", err)
			}
		}
	}()
	time.Sleep(50 * time.Millisecond)
	return func() int {
		close(stopped)
		return <-count
	}
}

// afterPlan returns an output that calls a function once the undo has shown its changes, and before its hold.
func afterPlan(then func()) io.Writer { return planWatcher(then) }

type planWatcher func()

func (w planWatcher) Write(line []byte) (int, error) {
	if bytes.HasPrefix(line, []byte("changes, as of")) {
		w()
	}
	return len(line), nil
}

var advisedSetting = regexp.MustCompile(`'syncsh settings (\w+) (\d+)'`)

// raiseAsAdvised runs an undo that must be refused for its size before it asks for consent, and raises the settings that
// the error names. It returns their names, sorted.
func (s *scene) raiseAsAdvised(o Options) string {
	s.t.Helper()
	o.Confirm = func() error { return errNotConfirmed }
	var names []string
	for _, match := range advisedSetting.FindAllStringSubmatch(s.advised(o, "it fits after "), -1) {
		value, err := strconv.ParseFloat(match[2], 64)
		s.must(err)
		s.must(s.client.SetSetting(s.t.Context(), match[1], value))
		names = append(names, match[1])
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}
