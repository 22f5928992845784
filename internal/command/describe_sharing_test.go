package command

import (
	"reflect"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

// A description without a prototype repeats its methods for each instance. Once decoded, the
// instances share them, unless they differ.
func TestDecodedInstancesShareTheirMethods(t *testing.T) {
	put := []Method{{Name: "put", Kind: Replicated, Params: []string{"job"}, Doc: "Adds a job.", Line: 3}}
	get := []Method{{Name: "get", Kind: QueryOnly, Params: []string{"id"}, Line: 9}}
	want := CatalogResult{Code: 1, Description: Description{
		Objects: []Object{
			{Name: "a", Prototype: "queue", Script: "queue.lua", Methods: put},
			{Name: "b", Prototype: "kv", Script: "kv.lua", Methods: get},
			{Name: "c", Prototype: "queue", Script: "queue.lua", Methods: put},
			{Name: "d", Prototype: "queue", Script: "queue.lua", Methods: get},
			{Name: "e", Prototype: "queue", Script: "app.lua", Doc: "Mail.", Methods: get},
		},
		Scripts: []Script{{Name: "queue.lua", Source: "-- queue"}},
	}}
	asCatalog, asDescription := AppendCatalogResult(nil, want), AppendDescription(nil, want.Description)
	if want.Size() < len(asCatalog) || want.Description.Size() < len(asDescription) {
		t.Errorf("got the sizes %d and %d, want at least %d and %d", want.Size(), want.Description.Size(), len(asCatalog), len(asDescription))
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
		if &got.Objects[0].Methods[0] != &got.Objects[2].Methods[0] {
			t.Error("two instances have their own copies of the same methods")
		}
	}
}
