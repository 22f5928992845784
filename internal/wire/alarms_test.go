package wire

import (
	"os"
	"strings"
	"testing"
)

func TestAlarmsAreDocumented(t *testing.T) {
	manual, err := os.ReadFile("../../docs/reference/ALARMS.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(manual), "## Alarms")
	table, _, _ = strings.Cut(table, "\n## ")
	for name := range AlarmRemedies {
		if !strings.Contains(table, "`"+name+"`") {
			t.Errorf("ALARMS.md does not list the alarm %s", name)
		}
	}
}
