package command

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
)

// Hash returns the SHA-256 of the source in hexadecimal, as sha256sum prints it.
func (s Script) Hash() string {
	sum := sha256.Sum256([]byte(s.Source))
	return hex.EncodeToString(sum[:])
}

// AppendReplace appends a deploy that applies only if the deployed scripts are unchanged.
// The read argument lists the scripts as the caller last saw them; an empty source means
// that the script must not be deployed.
func AppendReplace(b []byte, read, scripts []Script) []byte {
	return AppendHashes(appendScripts(appendHead(b, lengths[Replace], Head{Kind: Replace}), scripts), read)
}

// AppendRollback appends a Replace that also restores the rules of the previous sources. It says so by
// expecting no script with the empty name, a condition that holds in every machine version.
func AppendRollback(b []byte, read, scripts []Script) []byte {
	return AppendReplace(b, slices.Concat(read, []Script{{}}), scripts)
}

// RollsBack reports whether c is from AppendRollback or AppendSuspend.
func (c *Command) RollsBack() bool {
	return c.Kind == Suspend || slices.ContainsFunc(c.Expected, func(s Script) bool { return s.Name == "" })
}

// AppendHashes appends the name and the hash of each script.
func AppendHashes(b []byte, scripts []Script) []byte {
	hashes := make([]Script, len(scripts))
	for i, s := range scripts {
		hashes[i] = Script{s.Name, s.Hash()}
	}
	return appendScripts(b, hashes)
}

// Conflict is the suffix of the error message when a Replace finds a changed script.
const Conflict = " was changed by another deploy since it was read; nothing was deployed"

// These strings identify the lines in a deploy's report that describe a removal.
const (
	RemovesMethods = "removes methods "
	RemovesObject  = "not defined any more, its state is kept"
)

// IsRemoval reports whether a line of a deploy's report names removed methods or objects.
func IsRemoval(line string) bool {
	_, text, _ := strings.Cut(line, ": ")
	return strings.HasPrefix(text, RemovesMethods) || text == RemovesObject
}

// AppendReport appends the successful result of a deploy, whose values are lines of text.
func AppendReport(b []byte, index uint64, lines []string) []byte {
	return appendStrings(AppendOKHead(b, index), lines)
}

// ReadReport returns the lines in the result of a deploy, or its error.
func ReadReport(result Result) ([]string, error) {
	if err := result.Err(); err != nil {
		return nil, err
	}
	r := codec.NewReader(result.Values)
	lines := codec.List(&r, (*codec.Reader).String)
	return lines, r.End()
}

// Deployment describes the last deploy that changed a script or one of its modules.
type Deployment struct {
	Script   string
	Index    uint64 // log index of the deploy
	Clock    int64  // Unix time in milliseconds
	By       string // the user's name, "node NAME" for a startup file, or empty if there was no login
	Previous string // the replaced source, if it was requested and is still retained
}

// AppendDeploymentsQuery appends a Deployments query. Its result has one value, an array of
// [script, index, clock, by, previous].
func AppendDeploymentsQuery(b []byte, withPrevious bool) []byte {
	return codec.AppendBool(codec.AppendUint(codec.AppendArrayLen(b, 2), uint64(Deployments)), withPrevious)
}

func AppendDeployments(b []byte, list []Deployment) []byte {
	b = codec.AppendArrayLen(b, len(list))
	for _, d := range list {
		b = codec.AppendUint(codec.AppendString(codec.AppendArrayLen(b, 5), d.Script), d.Index)
		b = codec.AppendString(codec.AppendString(codec.AppendInt(b, d.Clock), d.By), d.Previous)
	}
	return b
}

func DecodeDeployments(d *codec.Decoder) ([]Deployment, error) {
	r := d.Reader()
	list := codec.List(r, func(r *codec.Reader) Deployment {
		r.Array(5)
		return Deployment{Script: r.String(), Index: r.Uint(), Clock: r.Int(), By: r.String(), Previous: r.String()}
	})
	return list, r.Err()
}
