package render

import (
	"bytes"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

// Two members with the same name, for example after a node lost its data, are
// shown with their ids. A unique name is shown without an id.
func TestStatusOfEqualNames(t *testing.T) {
	var b bytes.Buffer
	WriteStatus(&b, &client.Status{Cluster: "c", Nodes: []client.StatusNode{{Name: "n1", ID: "0a"}, {Name: "n2", ID: "0b"}, {Name: "n2", ID: "0c", Alive: true}}})
	for _, want := range []string{"\nn1     ", "\nn2 0b  ", "\nn2 0c  "} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no line begins with %q:\n%s", want, b.String())
		}
	}
}

// Removing the old key would lock out a member that is down and lacks the new one.
func TestKeysNameUnreachableNodes(t *testing.T) {
	lines := keysText([]client.StatusNode{{Name: "n1", Alive: true, Keys: []string{"aa", "bb"}}, {Name: "n2"}})
	if want := "key bb: known by all reachable nodes; not checked: n2"; len(lines) != 2 || lines[1] != want {
		t.Errorf("got %q, want %q", lines, want)
	}
}

// The status shows all the labels that top chooses from, except that alarms have their own lines.
func TestStatusLabelsTroubles(t *testing.T) {
	n := client.StatusNode{Name: "n1", Role: "follower", Alive: true, Undecided: true, LogMissing: "deleted", CatchingUp: true}
	n.Alarms = []client.Alarm{{Name: "undecided"}}
	var b bytes.Buffer
	WriteStatus(&b, &client.Status{Cluster: "c", Nodes: []client.StatusNode{n}})
	if want := " follower, undecided, log missing, no leader  "; !strings.Contains(b.String(), want) {
		t.Errorf("the status lacks %q:\n%s", want, b.String())
	}
}

func TestStatusShowsTheExposure(t *testing.T) {
	for want, log := range map[string]*client.BackupLogStatus{
		"restorable up to index 90, exposure 0.4 s":                                          {Uploads: true, Index: 90, ExposureSeconds: 0.42},
		"restorable up to index 90, exposure 0.0 s; 2 gaps, most recently from index 7 to 8": {Uploads: true, Index: 90, Gaps: [][2]uint64{{1, 3}, {6, 8}}},
		"no node is uploading it":                                                            {Index: 90},
	} {
		var b bytes.Buffer
		WriteStatus(&b, &client.Status{Cluster: "c", Backup: &client.BackupStatus{Log: log}})
		if !strings.Contains(b.String(), "\nbackup log: "+want+"\n") {
			t.Errorf("the status lacks %q:\n%s", want, b.String())
		}
	}
}

func TestStatusShowsColdData(t *testing.T) {
	var b bytes.Buffer
	WriteStatus(&b, &client.Status{
		Cluster: "c", State: &client.Usage{Bytes: 400 << 20, Quota: 800 << 20, Packed: true, Spilled: true, PinnedBytes: 30 << 20},
		Nodes: []client.StatusNode{
			{Name: "a", Scratch: &client.ScratchUsage{ColdBytes: 350 << 20, FileBytes: 420 << 20}},
			{Name: "b", Scratch: &client.ScratchUsage{WrittenBytes: 1}},
			{Name: "c"},
		},
	})
	const want = "state 400.0 MiB of 800.0 MiB (50 %), spilled, 30.0 MiB pinned\nscratch files: a 350.0 MiB cold in 420.0 MiB\n"
	if !strings.HasSuffix(b.String(), want) {
		t.Errorf("the status is\n%s\nwant it to end with\n%s", b.String(), want)
	}
}

func TestStatusShowsBackupsBeforeIndexes(t *testing.T) {
	var b bytes.Buffer
	state := &client.Usage{Indexes: []wire.IndexUsage{{Name: "by_day", Object: "shop", Table: "orders"}}}
	state.Builds = []wire.Build{{Object: "shop"}}
	WriteStatus(&b, &client.Status{Cluster: "c", State: state, Backup: &client.BackupStatus{Log: &client.BackupLogStatus{}}})
	if _, after, _ := strings.Cut(b.String(), "backup log:"); !strings.Contains(after, "by_day") {
		t.Errorf("the indexes don't follow the backups:\n%s", b.String())
	}
}

func TestStatusListsIndexesOnlyDuringBuilds(t *testing.T) {
	for want, builds := range map[string][]wire.Build{
		"": nil,
		"converting rows of shop for a deploy: 43 %\nINDEX": {{Object: "shop", Converts: true, Percent: 43}},
		"building indexes of shop for a deploy: 100 %; the": {{Object: "shop", Percent: 100}},
	} {
		var b bytes.Buffer
		WriteStatus(&b, &client.Status{Cluster: "c", State: &client.Usage{Builds: builds, Indexes: []wire.IndexUsage{{Name: "by_day"}}}})
		if got := b.String(); !strings.Contains(got, want) || strings.Contains(got, "by_day") != (builds != nil) {
			t.Errorf("with the builds %v, the status is:\n%s", builds, got)
		}
	}
}
