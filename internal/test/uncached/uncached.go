// Package uncached keeps go test from reusing the results of the tests that import it:
//
//	import _ "github.com/syncsh/syncsh/internal/test/uncached"
//
// go test repeats a passed test only if its binary has changed, or a file that the binary itself
// has opened. It does not see what a child process reads, so a test that builds syncsh would pass
// without running after any change to the command.
package uncached

import (
	"os"
	"slices"
	"strings"
)

// go test stores a result only together with the log of opened files, which this flag requests.
func init() {
	os.Args = slices.DeleteFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.testlogfile=") })
}
