package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A value outside a setting's range must be rejected.
func TestSettings(t *testing.T) {
	r := newRig(t)
	for _, s := range settings {
		want := fmt.Sprintf("bad_argument: setting %s: must be an integer from %d to %d", s.name, s.min, s.max)
		for _, v := range []float64{float64(s.min) - 1, float64(s.max) + 1, float64(s.min) + 0.5} {
			r.expect(s.name, r.cmd(command.AppendSetting(nil, 0, 0, s.name, v)), want)
		}
		for _, v := range []int{s.min, s.max, s.def} {
			r.expect(s.name, r.cmd(command.AppendSetting(nil, 0, 0, s.name, float64(v))), "")
		}
	}
	r.expect("unknown", r.cmd(command.AppendSetting(nil, 0, 0, "nothing", 1)), `bad_argument: no setting "nothing"`)
}
