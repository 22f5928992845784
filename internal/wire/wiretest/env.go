package wiretest

import (
	"flag"
	"os"
	"strings"
	"time"
)

// Patience is how long a test waits for what has to come. It is no measure of speed: the
// machine may be busy with others.
const Patience = 5 * time.Minute

// ForgetEnv removes the variables that stand for flags of syncsh, and hides saved
// logins: the commands that a test starts are not to connect to the cluster of
// whoever runs it. Nor do they get the settings of make test for the garbage collector.
func ForgetEnv() {
	os.Setenv("XDG_CONFIG_HOME", "/nonexistent") //nolint:errcheck // it has a name
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "SYNCSH_") || name == "GOGC" || name == "GOMEMLIMIT" {
			os.Unsetenv(name) //nolint:errcheck // it has a name
		}
	}
}

// Waiting is for packages whose tests wait for clocks most of the time: more of them run
// at once than there are processors, unless -parallel says how many.
func Waiting() {
	flag.Parse()
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		p.Value.Set("4") //nolint:errcheck // it is a number
	}
}
