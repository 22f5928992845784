package command

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

// Equal methods of instances are sent once, and the decoded instances share them.
func TestDecodedInstancesShareTheirMethods(t *testing.T) {
	put := []Method{{Name: "put", Kind: Replicated, Params: []string{"job"}, Doc: "Adds a job.", Line: 3}}
	get := []Method{{Name: "get", Kind: QueryOnly, Params: []string{"id"}, Line: 9}}
	take := []Method{{Name: "take", Kind: Replicated, Doc: "Takes the lock.", Line: 4}}
	want := CatalogResult{Code: 1, Description: Description{
		Objects: []Object{
			{Name: "a", Prototype: "queue", Script: "queue.lua", Methods: put},
			{Name: "b", Prototype: "kv", Script: "kv.lua", Methods: get},
			{Name: "c", Prototype: "queue", Script: "queue.lua", Methods: put},
			{Name: "c2", Prototype: "queue", Script: "app.lua", Doc: "Bills.", Methods: put},
			{Name: "d", Prototype: "queue", Script: "queue.lua", Methods: get},
			{Name: "e", Prototype: "queue", Script: "app.lua", Doc: "Mail.", Methods: get},
			{Name: "f", Prototype: "lock", Version: 2, Script: "app.lua", Doc: "A lock.", Methods: take},
			{Name: "g", Prototype: "lock", Version: 2, Script: "lock.lua", Doc: "A lock.", Methods: take},
			{Name: "h", Prototype: "lock", Version: 1, Script: "app.lua", Methods: take},
			{Name: "lock", Version: 2, Script: "lock.lua", Doc: "A lock.", Methods: take},
		},
		Scripts: []Script{{Name: "queue.lua", Source: "-- queue"}},
	}}
	asCatalog, asDescription := AppendCatalogResult(nil, want), AppendDescription(nil, want.Description)
	if CatalogSize(want) < len(asCatalog) || want.Description.Size() < len(asDescription) {
		t.Errorf("got the sizes %d and %d, want at least %d and %d", CatalogSize(want), want.Description.Size(), len(asCatalog), len(asDescription))
	}
	for _, encoded := range [][]byte{asCatalog, asDescription} {
		if got := bytes.Count(encoded, []byte(put[0].Doc)) + bytes.Count(encoded, []byte(take[0].Doc)); got != 2 {
			t.Errorf("the two lists of methods appear %d times, want 2", got)
		}
	}
	catalog, err := DecodeCatalogResult(asCatalog)
	if err != nil {
		t.Fatal(err)
	}
	d := codec.NewDecoder(asDescription)
	description, err := DecodeDescription(&d)
	if err != nil {
		t.Fatal(err)
	}
	for _, got := range []Description{catalog.Description, description} {
		if !reflect.DeepEqual(got, want.Description) {
			t.Fatalf("got %+v, want %+v", got, want.Description)
		}
		if !sharesMethods(got.Objects[0], got.Objects[2]) {
			t.Error("two instances have their own copies of the same methods")
		}
	}
}
