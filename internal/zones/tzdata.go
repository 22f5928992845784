package zones

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// HostDir is where Unix systems install tzdata.
const HostDir = "/usr/share/zoneinfo"

// since is where the rules begin. Every client downloads the deployed scripts, and the years
// back to 1970 would make them many times as large.
var since = time.Date(2010, 1, 1, 0, 0, 0, 0, time.UTC).Unix()

// zoneName matches the names that syncsh.cron accepts. It excludes the copies and local links that
// hosts install beside the zones, such as posix/ and localtime, which are in lower case.
var zoneName = lazyregexp.New(`^[A-Z][\w/+-]*$`)

// ErrNoRelease is returned when a directory is missing, or does not say which release it holds, as
// on Alpine. Compiled zones have no version, so they can't be compared with a cluster's rules.
var ErrNoRelease = errors.New("found no tzdata.zi or +VERSION that names a release of the time zone database")

// Read converts an installed time zone database, such as the one in HostDir.
func Read(dir fs.FS) (Rules, error) {
	source, _ := fs.ReadFile(dir, "tzdata.zi")
	version, _ := fs.ReadFile(dir, "+VERSION") // macOS has this instead
	release := releaseName.Find(bytes.TrimPrefix(source, []byte("# version ")))
	if release == nil {
		release = releaseName.Find(version)
	}
	if release == nil {
		return Rules{}, ErrNoRelease
	}
	zones, err := readZones(dir)
	if err != nil {
		return Rules{}, err
	}
	for line := range strings.Lines(string(source)) { // Debian puts the files of legacy names in another package
		if link := strings.Fields(line); len(link) == 3 && link[0] == "L" && zones[link[1]] != "" && zoneName.MatchString(link[2]) {
			zones[link[2]] = zones[link[1]]
		}
	}
	return format(string(release), zones), nil
}

// readZones returns the result of describe for each TZif file in dir.
func readZones(dir fs.FS) (map[string]string, error) {
	zones := map[string]string{}
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case !zoneName.MatchString(name) && entry.IsDir():
			return fs.SkipDir
		case !zoneName.MatchString(name) || entry.IsDir():
			return nil
		}
		data, err := fs.ReadFile(dir, name)
		if err != nil || !bytes.HasPrefix(data, []byte("TZif")) {
			return err
		}
		if zones[name], err = describe(data); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	})
	if err == nil && len(zones) == 0 {
		err = errors.New("found no compiled time zones; zic writes them")
	}
	return zones, err
}

// describe converts a TZif file (RFC 8536) to the history and the rule of a line.
func describe(data []byte) (string, error) {
	zone, err := time.LoadLocationFromTZData("", data)
	if err != nil {
		return "", err
	}
	footer := bytes.Split(data, []byte("\n"))
	if data[4] < '2' || len(footer) < 3 {
		return "", errors.New("the file is truncated, or has version 1 of the format")
	}
	rule, err := parseRule(string(footer[len(footer)-2]))
	if err != nil {
		return "", err
	}
	offsetAt := func(at int64) int {
		_, offset := time.Unix(at, 0).In(zone).Zone()
		return offset
	}
	times := append([]int64{since}, slices.DeleteFunc(changeTimes(data), func(at int64) bool { return at <= since })...)
	// Many hosts' files list the changes up to 2037, although the rule implies them.
	for n := len(times); n > 1 && rule != nil && rule.keeps(offsetAt(times[n-2]), times[n-2], times[n-1]); n-- {
		times = times[:n-1]
	}
	history, last := []int64{int64(offsetAt(since))}, since
	for i, at := range times[1:] {
		// The last change marks where the rule begins, even if it changes only the zone's abbreviation.
		if offsetAt(at) != offsetAt(last) || (rule != nil && i == len(times)-2) {
			history, last = append(history, at-last, int64(offsetAt(at))), at
		}
	}
	var minutes []string
	for _, seconds := range history {
		if seconds%60 != 0 {
			return "", fmt.Errorf("%d seconds are not a whole number of minutes; does the file count leap seconds?", seconds)
		}
		minutes = append(minutes, strconv.FormatInt(seconds/60, 10))
	}
	return strings.Join(minutes, " ") + "|" + rule.String(), nil
}

// changeTimes returns the transition times in the second data block of a valid TZif file.
func changeTimes(data []byte) (times []int64) {
	const headerBytes, countsAt = 44, 20
	count := func(i int) int { return int(binary.BigEndian.Uint32(data[countsAt+4*i:])) }
	utc := count(0)
	standard := count(1)
	leaps := count(2)
	changes := count(3)
	types := count(4)
	chars := count(5)
	data = data[headerBytes+5*changes+6*types+chars+8*leaps+standard+utc:]
	for i := range count(3) {
		times = append(times, int64(binary.BigEndian.Uint64(data[headerBytes+8*i:])))
	}
	return times
}
