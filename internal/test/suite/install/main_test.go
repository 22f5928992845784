package install

import (
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	_ "github.com/syncsh/syncsh/internal/test/uncached" // these tests start processes
)

func TestMain(m *testing.M) { nodetest.Main(m, effort.ReleasePackage()) }
