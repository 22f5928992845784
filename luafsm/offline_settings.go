package luafsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
)

// chunkSettings are the settings that may be too low for a chunk. The error for each names it.
var chunkSettings = []string{"deploy_instructions", settingCallBytes, "message_bytes", settingQuota}

// A SettingValue is a value for a setting.
type SettingValue struct {
	Name  string
	Value int64
}

// SettingsFor returns the settings to raise so that a chunk succeeds. It finds them by trials, which it rolls back. If no
// values suffice, it returns the chunk's error under the highest that it has tried.
func (t *Tracer) SettingsFor(chunk []byte) ([]SettingValue, error) {
	present := t.m.limits.infos(t.m.meter.quota().Pinned)
	var raised []SettingValue
	for {
		used, err := t.m.tryWithSettings(chunk, raised)
		if err == nil {
			return withLeastQuota(raised, used), nil
		}
		at := slices.IndexFunc(present, func(s command.SettingInfo) bool { return isRemedyFor(err, s.Name) })
		if at < 0 || present[at].Value >= present[at].Most {
			return nil, err
		}
		s := &present[at]
		s.Value = min(2*s.Value, s.Most)
		if s.Name == settingQuota { // one trial shows how much the chunk needs
			s.Value = s.Most
		}
		raised = slices.DeleteFunc(raised, func(earlier SettingValue) bool { return earlier.Name == s.Name })
		raised = append(raised, SettingValue{s.Name, int64(s.Value)})
	}
}

// isRemedyFor reports whether a chunk's error advises raising a setting.
func isRemedyFor(err error, name string) bool {
	e, ok := errors.AsType[*command.Error](err)
	return ok && e.Code != command.CodeScript && slices.Contains(chunkSettings, name) && strings.Contains(e.Message, "raise the setting "+name)
}

// withLeastQuota lowers a raised quota to what holds a usage, with a reserve for the calls that come meanwhile.
func withLeastQuota(raised []SettingValue, used int64) []SettingValue {
	for i, s := range raised {
		if s.Name == settingQuota {
			raised[i].Value = min(s.Value, quota.WithReserve(used))
		}
	}
	return raised
}

// tryWithSettings changes some settings and runs a chunk, and rolls all that back. It returns the usage that the chunk has left.
func (m *Machine) tryWithSettings(chunk []byte, values []SettingValue) (used int64, err error) {
	was := m.save()
	defer m.rollBackTo(&was)
	for _, s := range values {
		setting := command.AppendSetting(nil, 0, 0, s.Name, float64(s.Value))
		if _, err := command.ParseResult(m.command(nil, uint64(m.index)+1, setting)); err != nil {
			return 0, err
		}
	}
	_, err = command.ParseResult(m.dryRun(chunk, m.clock, nil, func() { used = m.meter.used() }))
	return used, err
}
