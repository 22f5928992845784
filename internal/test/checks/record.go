package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// recordsFile has a line for each unit that has ended. Its fields are those of a record, separated by tabs.
const recordsFile = "bin/checks.tsv"

// A record is the outcome of one run of a unit.
type record struct {
	tree      string // see hashTree
	tier      tier
	unit      string
	verdict   verdict
	wall, cpu time.Duration
}

type verdict string

const (
	passed verdict = "pass"
	failed verdict = "fail"
	// incomplete means that nothing failed, but a tool was missing or the tree changed meanwhile.
	incomplete verdict = "incomplete"
)

// save appends the record with a single write, since several checks may run side by side.
func (r record) save() error {
	f, err := os.OpenFile(recordsFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%s\t%s\t%s\t%s\t%v\t%v\n", r.tree, r.tier, r.unit, r.verdict, r.wall.Round(time.Millisecond), r.cpu.Round(time.Millisecond))
	return errors.Join(err, f.Close())
}

func (r record) isOf(u unit) bool { return r.tier == u.tier && r.unit == u.String() }

// records are in the order in which their units have ended.
type records []record

// readRecords ignores what it can't read, which only makes units run again.
func readRecords() (all records) {
	text, _ := os.ReadFile(recordsFile)
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) != 6 {
			continue
		}
		wall, _ := time.ParseDuration(fields[4])
		cpu, _ := time.ParseDuration(fields[5])
		all = append(all, record{fields[0], tier(fields[1]), fields[2], verdict(fields[3]), wall, cpu})
	}
	return all
}

// hasPassed reports whether the last run of a unit on a tree has passed.
func (all records) hasPassed(u unit, tree string) bool {
	return tree != "" && all.lastVerdict(func(r record) bool { return r.isOf(u) && r.tree == tree }) == passed
}

// failedLast reports whether the last run of a unit, on any tree, has failed.
func (all records) failedLast(u unit) bool {
	return all.lastVerdict(func(r record) bool { return r.isOf(u) }) == failed
}

func (all records) lastVerdict(matches func(record) bool) verdict {
	for _, r := range slices.Backward(all) {
		if matches(r) {
			return r.verdict
		}
	}
	return ""
}

// hashTree identifies the files that git doesn't ignore, even untracked ones. It returns "" outside a checkout.
func hashTree() string {
	list, err := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		return ""
	}
	hash := sha256.New()
	for _, name := range slices.Sorted(strings.SplitSeq(string(list), "\x00")) {
		info, err := os.Lstat(name)
		if err != nil { // deleted, but not committed yet
			continue
		}
		content, _ := os.ReadFile(name) // a link to a directory has none
		fmt.Fprintf(hash, "%q %v %d\n", name, info.Mode(), len(content))
		hash.Write(content)
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil))
}
