package doctor

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

func TestExposure(t *testing.T) {
	uploading := &client.BackupStatus{Log: &client.BackupLogStatus{Uploads: true, Index: 42, ExposureSeconds: 0.63}}
	behind := []client.StatusNode{{Alarms: []client.Alarm{{Name: wire.AlarmBackupBehind}}}}
	for name, c := range map[string]struct {
		status client.Status
		want   Status
		text   string
	}{
		"no destination": {},
		"alarm":          {status: client.Status{Backup: uploading, Nodes: behind}},
		"uploading":      {client.Status{Backup: uploading}, OK, "exposure: 600ms; a restore reaches index 42"},
		"no log":         {client.Status{Backup: &client.BackupStatus{}}, Skip, "loses the calls since the last backup"},
		"takeover":       {client.Status{Backup: &client.BackupStatus{Log: &client.BackupLogStatus{}}}, Skip, "no member is uploading"},
	} {
		got := exposure(&c.status)
		if c.text == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || got[0].Status != c.want || !strings.Contains(got[0].Text(), c.text) {
			t.Errorf("%s: got %v, want %v with %q", name, got, c.want, c.text)
		}
	}
}
