package release

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// make.sh copies this file into the source tree of each release, and runs it with this flag to
// record the expected trace. The file must therefore compile in those trees too.
var traceFile = flag.String("write-trace", "", "write the trace to this file instead of comparing it")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// eachRelease runs a test on the fixtures of each release.
func eachRelease(t *testing.T, test func(t *testing.T, fixtures string)) {
	archives := must(filepath.Glob("testdata/*/data.tar.gz"))
	if len(archives) == 0 {
		t.Fatal("no fixtures")
	}
	for _, archive := range archives {
		fixtures := filepath.Dir(archive)
		t.Run(filepath.Base(fixtures), func(t *testing.T) { test(t, fixtures) })
	}
}

// unpack extracts a past release's data directory from the archive in the directory "fixtures". It
// returns the path of the extracted copy, which is temporary.
func unpack(t *testing.T, fixtures string) string {
	return unpackArchive(t, filepath.Join(fixtures, "data.tar.gz"))
}

func unpackArchive(t *testing.T, file string) string {
	f := must(os.Open(file))
	defer f.Close()
	dir, archive := t.TempDir(), tar.NewReader(must(gzip.NewReader(f)))
	for {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return dir
		case err == nil && h.Typeflag == tar.TypeDir:
			err = os.MkdirAll(filepath.Join(dir, h.Name), 0o750)
		case err == nil:
			err = os.WriteFile(filepath.Join(dir, h.Name), must(io.ReadAll(archive)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// replay applies the log entries that m has not applied yet. It returns a line for each entry, with
// the entry's index, the state's digest, the execution cost that was charged (in steps and bytes),
// and a checksum of the results.
func replay(t *testing.T, log *persist.Past, m *luafsm.Machine) (trace []string) {
	err := log.Entries(m.Index(), func(e raft.Entry, _ bool) error {
		var results luafsm.Results
		before := m.Charged()
		m.Apply(e, &results)
		used := m.Charged()
		trace = append(trace, fmt.Sprintf("%d %s %d %d %08x\n", e.Index, m.Digest(), used.Steps-before.Steps, used.Bytes-before.Bytes, crc32.ChecksumIEEE(results.Buf)))
		return m.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	return trace
}

// Each past release recorded the state digest, execution cost and results of every entry in its
// log. Replaying that log with the current code must reproduce them. The test replays once from the
// start of the log, and once from each of the release's last two snapshots.
func TestReplay(t *testing.T) {
	effort.Long(t)
	eachRelease(t, func(t *testing.T, fixtures string) {
		log := must(persist.OpenPast(unpack(t, fixtures), nil))
		whole := replay(t, log, luafsm.New(luafsm.Options{}))
		if *traceFile != "" {
			if err := os.WriteFile(*traceFile, []byte(strings.Join(whole, "")), 0o644); err != nil {
				t.Fatal(err)
			}
			return
		}
		replays := [][]string{whole}
		for _, meta := range log.Snapshots[max(len(log.Snapshots)-2, 0):] {
			snapshot := must(log.OpenSnapshot(meta))
			defer snapshot.Close()
			replays = append(replays, replay(t, log, must(luafsm.Restore(snapshot, luafsm.Options{}))))
		}
		tail := replays[1]

		want := strings.SplitAfter(string(must(os.ReadFile(filepath.Join(fixtures, "trace")))), "\n")
		want = want[:len(want)-1]
		if len(whole) != len(want) || len(tail) < 100 {
			t.Fatalf("%d entries, %d of them after the snapshot; the trace has %d", len(whole), len(tail), len(want))
		}
		for _, got := range replays {
			for i, line := range want[len(want)-len(got):] {
				if got[i] != line {
					t.Fatalf("index, digest, steps, bytes, results:\n got %swant %sa change to an old machine version needs a quirk in luafsm/internal/quirk/quirk.go", got[i], line)
				}
			}
		}
	})
}
