package generate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/test/effort"
)

func TestOpenAPISaysThatInstancesAreOmitted(t *testing.T) {
	effort.Long(t)
	d := describe(t)
	lock, _ := d.Object("lock")
	objects := []command.Object{lock}
	for i := range methodsMax {
		lock.Name, lock.Prototype = fmt.Sprint("lock", i), "lock"
		objects = append(objects, lock)
	}
	for n, omitted := range map[int]bool{2: false, len(objects): true} {
		if text, err := OpenAPI(objects[:n], signature.Read(&d), "/", "test"); err != nil || strings.Contains(string(text), instancesOmitted) != omitted {
			t.Errorf("%d objects: got the error %v; want the note: %v", n, err, omitted)
		}
	}
}

// A document that exceeds a server's memory omits the instances, and then is refused. It gives back what it took.
func TestOpenAPIStaysWithinItsMemory(t *testing.T) {
	d := command.Description{Objects: []command.Object{{
		Name: "wordy", Script: "wordy.lua", Methods: []command.Method{{Name: "get", Kind: command.QueryOnly, Doc: strings.Repeat("word ", 20_000)}},
	}}}
	for i := range 20 {
		d.Objects = append(d.Objects, d.Objects[0].Instance(fmt.Sprint("w", i)))
	}
	for bytesMax, want := range map[int]string{4 << 20: `"/v1/call/w19/get"`, 1 << 20: instancesOmitted, 64 << 10: "use 'syncsh generate openapi'"} {
		held, peak := 0, 0
		memory := Memory{BytesMax: bytesMax, Add: func(n int) {
			held += n
			peak = max(peak, held)
		}}
		text, err := memory.OpenAPI(d.Objects, signature.Read(&d), "/", "test")
		if got := fmt.Sprint(string(text), err); !strings.Contains(got, want) {
			t.Errorf("within %d bytes: got %.200s and the error %v, want %s", bytesMax, text, err, want)
		}
		if held != 0 || peak < 100_000 || peak > bytesMax+110_000 {
			t.Errorf("within %d bytes: took %d, and kept %d", bytesMax, peak, held)
		}
	}
}
