package generate

import (
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func TestMain(m *testing.M) {
	wiretest.ForgetEnv()
	m.Run()
}
