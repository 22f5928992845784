package zones

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// berlin returns a TZif file of Central European Time that lists the given changes, starting with
// one to summer time.
func berlin(changes ...string) *fstest.MapFile {
	head := func(changes, types, chars int) []byte {
		b := append([]byte("TZif2"), make([]byte, 15+3*4)...)
		for _, n := range []int{changes, types, chars} {
			b = binary.BigEndian.AppendUint32(b, uint32(n))
		}
		return b
	}
	b := append(head(0, 0, 0), head(len(changes), 2, 2)...)
	for _, text := range changes {
		at, _ := time.Parse(time.DateOnly, text)
		b = binary.BigEndian.AppendUint64(b, uint64(at.Add(time.Hour).Unix()))
	}
	for i := range changes {
		b = append(b, byte(1-i%2))
	}
	b = append(binary.BigEndian.AppendUint32(b, 3600), 0, 0)
	b = append(binary.BigEndian.AppendUint32(b, 7200), 1, 0)
	return &fstest.MapFile{Data: append(b, "X\x00\nCET-1CEST,M3.5.0,M10.5.0/3\n"...)}
}

func TestRead(t *testing.T) {
	rules, err := Read(fstest.MapFS{
		"tzdata.zi":      {Data: []byte("# version 2099b\nL Europe/Slim Legacy/Name\n")},
		"Europe/Slim":    berlin("2009-03-29"),
		"Europe/Fat":     berlin("2009-03-29", "2009-10-25", "2010-03-28", "2010-10-31", "2011-03-27"),
		"Europe/Late":    berlin("2010-04-04", "2010-10-31", "2011-03-27"),
		"posix/Europe/X": berlin(),
		"localtime":      berlin(),
		"SECURITY":       {Data: []byte("not a zone")},
	})
	const yearly = "|3 5 0 120 120 10 5 0 180 60"
	want := map[string]string{"Europe/Slim": "60" + yearly, "Europe/Fat": "60" + yearly, "Legacy/Name": "60" + yearly, "Europe/Late": "60 133980 120" + yearly}
	if got := rules.byName(); err != nil || rules.Release != "2099b" || !maps.Equal(got, want) {
		t.Errorf("release %q with %q, %v", rules.Release, got, err)
	}
}

func TestReadRejectsOtherDirectories(t *testing.T) {
	version := &fstest.MapFile{Data: []byte("2099a\n")}
	for want, dir := range map[string]fstest.MapFS{
		"no tzdata.zi":           {"UTC": berlin()},
		"no compiled time zones": {"+VERSION": version},
		"Europe/Cut: malformed":  {"+VERSION": version, "Europe/Cut": {Data: berlin().Data[:60]}},
	} {
		if _, err := Read(dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// An update changes only the rules, gives all scripts the same ones, and loses no zone.
func TestUpdate(t *testing.T) {
	module, _ := scripts.Module(scripts.Cron)
	scheduler, _ := scripts.Get("scheduler.lua")
	counter, _ := scripts.Get("counter.lua")
	scheduler.Source += "-- edited\n"
	deployed := []command.Script{counter, module, scheduler}
	if changed := Update(deployed, BuiltIn()); len(changed) > 0 {
		t.Errorf("the same rules change %s", changed[0].Name)
	}
	changed := Update(deployed, format("2099a", map[string]string{"Europe/Berlin": "0|"}))
	if len(changed) != 2 {
		t.Fatalf("%d scripts changed", len(changed))
	}
	want := BuiltIn().byName()
	want["Europe/Berlin"] = "0|"
	for i, s := range changed {
		if rules, _ := Find(s.Source); rules.Release != "2099a" || !maps.Equal(rules.byName(), want) || BuiltIn().Into(s) != deployed[1+i] {
			t.Errorf("%s has release %q, or other changes", s.Name, rules.Release)
		}
	}
}

// A deploy keeps newer rules, but not older ones. Rules that a user's own file contains are deployed as they are.
func TestKeepUpdated(t *testing.T) {
	builtIn, _ := scripts.Module(scripts.Cron)
	older, newer := format("2020a", nil).Into(builtIn), format("2099a", nil).Into(builtIn)
	for name, c := range map[string]struct{ given, deployed, want command.Script }{
		"newer": {builtIn, newer, newer},
		"older": {builtIn, older, builtIn},
		"own":   {older, newer, older},
	} {
		if got := KeepUpdated([]command.Script{c.given}, []command.Script{c.deployed}); !slices.Equal(got, []command.Script{c.want}) {
			t.Errorf("%s: the wrong rules are deployed", name)
		}
	}
}
