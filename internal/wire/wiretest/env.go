package wiretest

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// Patience is how long a test waits for something that must happen. It allows for a busy host,
// yet a stuck test fails within a minute. The variable TEST_PATIENCE overrides it, for long
// tests and for hosts that are severely overloaded.
var Patience = patienceFrom(os.Getenv("TEST_PATIENCE"))

func patienceFrom(text string) time.Duration {
	d, err := time.ParseDuration(cmp.Or(text, "50s"))
	if err != nil || d <= 0 {
		panic(fmt.Sprintf("TEST_PATIENCE=%s: expected a duration, such as 5m", text))
	}
	return d
}

// runtimeVariables would change how the programs under test run.
var runtimeVariables = []string{
	"GOGC", "GOMEMLIMIT", // set by "make test"
	"NODE_EXTRA_CA_CERTS",     // Node.js would parse the host's certificates at every start
	"PYTHONDONTWRITEBYTECODE", // Python would compile the client at every start
}

// ForgetEnv unsets the SYNCSH_* environment variables and hides saved logins, so that
// commands started by a test do not connect to the developer's own cluster. It also unsets
// the runtimeVariables.
func ForgetEnv() {
	os.Setenv("XDG_CONFIG_HOME", "/nonexistent")
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "SYNCSH_") || slices.Contains(runtimeVariables, name) {
			os.Unsetenv(name)
		}
	}
}

// Waiting makes the test binary run four tests in parallel, regardless of the number of
// CPUs, unless -parallel is set. Use it in packages whose tests mostly wait for timers.
func Waiting() {
	flag.Parse()
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		p.Value.Set("4")
	}
}
