package scripts_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/scripts"
)

func TestEachModuleIsEmbeddedOnce(t *testing.T) {
	opening := regexp.MustCompile(`\(function\(\) -- lib\.\w+\.lua`)
	modules := 0
	for _, s := range scripts.All() {
		for _, module := range opening.FindAllString(s.Source, -1) {
			modules++
			if copies := strings.Count(s.Source, module); copies != 1 {
				t.Errorf("%s has %d copies of %q, want 1", s.Name, copies, module)
			}
		}
		if strings.Contains(s.Source, `require("lib.`) {
			t.Errorf("%s still requires a module", s.Name)
		}
	}
	if modules == 0 {
		t.Error("found no embedded module")
	}
}
