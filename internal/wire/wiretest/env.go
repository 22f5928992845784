package wiretest

import (
	"cmp"
	"flag"
	"fmt"
	"go/build"
	"os"
	"path/filepath"
	"runtime"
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
	hideLogins(runtime.GOOS)
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "SYNCSH_") || slices.Contains(runtimeVariables, name) {
			os.Unsetenv(name)
		}
	}
}

func hideLogins(goos string) {
	variable, _ := configUnder(goos, "")
	if variable == "HOME" {
		keepGoDirectories()
	}
	os.Setenv(variable, "/nonexistent")
}

// keepGoDirectories lets the go commands that tests run find their settings and caches after HOME has changed.
func keepGoDirectories() {
	setDefault := func(name, value string) { os.Setenv(name, cmp.Or(os.Getenv(name), value)) }
	setDefault("GOPATH", build.Default.GOPATH)
	if dir, err := os.UserCacheDir(); err == nil {
		setDefault("GOCACHE", filepath.Join(dir, "go-build"))
	}
	if dir, err := os.UserConfigDir(); err == nil {
		setDefault("GOENV", filepath.Join(dir, "go", "env"))
	}
}

// ConfigUnder returns the environment variable to set to root, so that a command saves its logins
// under root. It also returns the command's os.UserConfigDir.
func ConfigUnder(root string) (variable, dir string) { return configUnder(runtime.GOOS, root) }

func configUnder(goos, root string) (variable, dir string) {
	switch goos {
	case "darwin":
		return "HOME", filepath.Join(root, "Library", "Application Support")
	case "windows":
		return "AppData", root
	}
	return "XDG_CONFIG_HOME", root
}

// Waiting makes the test binary run four tests in parallel, regardless of the number of
// CPUs, unless -parallel is set. Use it in packages whose tests mostly wait for timers.
func Waiting() {
	flag.Parse()
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		p.Value.Set("4")
	}
}
