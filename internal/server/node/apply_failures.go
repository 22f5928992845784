package node

import (
	"context"
	"log/slog"
	"regexp"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/loglimit"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/luafsm"
)

const (
	// failureWindow is the minimum interval between logged errors of one method.
	failureWindow = time.Minute
	// redactedMax bounds the number of argument values that redact searches for. If a call
	// has more values, its whole error message is redacted.
	redactedMax = 200
	// A long string is matched by its first redactedPrefix bytes, since a message may
	// contain only its start.
	redactedPrefix = 32
)

// callFailed logs a script error in a client's call or query. Each method and source line
// is logged at most once per failureWindow, so a frequent error can't hide a new one.
func (n *Node) callFailed(f luafsm.Failure) {
	if f.Clock != 0 && f.Clock < n.started.UnixMilli() {
		return // replayed after a restart
	}
	line := n.repeats.failures.Count(f.Prototype+":"+f.Method+" "+failedAt(f), loglimit.Every(failureWindow), time.Now())
	if !line.Write {
		return
	}
	what := "call failed"
	if f.Clock == 0 {
		what = "query failed"
	}
	attrs := appendSender([]any{"object", f.Object, "method", f.Method}, f.User, f.Acting)
	level := slog.LevelInfo // raising an error is how a method refuses a call, and its caller gets it
	if f.Result.Code == command.CodeBudget {
		level = slog.LevelWarn
	}
	n.log.Log(context.Background(), level, what, append(attrs, failureAttrs(f, line.Suppressed+1)...)...)
}

// timerFailed logs an error in a timer's call, since there is no caller to receive it.
func (n *Node) timerFailed(f luafsm.Failure) {
	if line := n.repeats.failures.Count(f.Object+":"+f.Method, loglimit.Every(failureWindow), time.Now()); line.Write {
		n.log.Warn("timer failed", append([]any{"object", f.Object, "method", f.Method}, failureAttrs(f, line.Suppressed+1)...)...)
	}
}

// failureAttrs returns the log attributes that locate an error, and its message without the arguments.
func failureAttrs(f luafsm.Failure, times int) []any {
	return []any{"index", f.Result.Index, "at", failedAt(f), "err", clipAudit(redact(f.Result.Message, f.Args)), "times", times}
}

// failedAt returns the source position of an error.
func failedAt(f luafsm.Failure) string {
	at, _, _ := strings.Cut(f.Result.Traceback, ": in ")
	return at
}

// position matches the source position at the start of a script's error message.
var position = lazyregexp.New(`^[^\s:]+(:\d+)+: `)

// redact removes argument values from an error message. It replaces each string and number
// found in the encoded args with "?", and drops the source position. It does not recognize
// values that the script has transformed.
func redact(message string, args []byte) string {
	message = position.ReplaceAllString(message, "")
	d := codec.NewDecoder(args)
	for seen := 0; d.Left() > 0; seen++ {
		value, err := nextScalar(&d)
		switch {
		case err != nil || seen == redactedMax:
			return "?"
		case len(value) > redactedPrefix:
			if before, _, found := strings.Cut(message, value[:redactedPrefix]); found {
				message = before + "?"
			}
		case value != "":
			message = replaceWord(message, value)
		}
	}
	return message
}

// nextScalar reads the next string or number and formats it as Lua would. It descends into
// tables, and returns "" for a table header or any other value.
func nextScalar(d *codec.Decoder) (text string, err error) {
	switch d.Peek() {
	case codec.KindArray:
		_, err = d.ArrayLen()
	case codec.KindMap:
		_, err = d.MapLen()
	case codec.KindInt, codec.KindFloat:
		n, err := d.Number()
		return lualib.FormatNumber(n), err
	case codec.KindNil, codec.KindBool:
		_, err = d.Raw()
	default:
		b, err := d.Bytes()
		return string(b[:min(len(b), redactedPrefix+1)]), err
	}
	return "", err
}

// replaceWord replaces value with "?". A short value matches only as a whole word;
// otherwise a value such as "a" would make the message unreadable.
func replaceWord(message, value string) string {
	const shortBytes = 3
	if len(value) > shortBytes {
		return strings.ReplaceAll(message, value, "?")
	}
	word, err := regexp.Compile(`(^|\W)` + regexp.QuoteMeta(value) + `($|\W)`)
	if err != nil { // not UTF-8
		return strings.ReplaceAll(message, value, "?")
	}
	return word.ReplaceAllString(word.ReplaceAllString(message, "${1}?${2}"), "${1}?${2}") // twice, because adjacent matches share a separator
}
