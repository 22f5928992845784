package with

import (
	"testing"

	_ "github.com/syncsh/syncsh/internal/test/uncached"
)

func TestPasses(*testing.T) {}
