package client

import "testing"

// The cluster's exposure is that of the node that uploads for it, whichever node knows the newest backup.
func TestClusterBackupHasTheUploadersLog(t *testing.T) {
	standby := StatusNode{Leader: "b", Backup: &BackupStatus{Index: 9, Keep: 24, Log: &BackupLogStatus{Index: 30}}}
	uploader := StatusNode{Leader: "b", Backup: &BackupStatus{Index: 5, Log: &BackupLogStatus{Uploads: true, Index: 20, ExposureSeconds: 40}}}
	partitioned := StatusNode{Backup: &BackupStatus{Index: 5, Log: &BackupLogStatus{Uploads: true, Index: 20}}}
	withoutLog := StatusNode{Leader: "b", Backup: &BackupStatus{Index: 9}}
	for name, c := range map[string]struct {
		nodes []StatusNode
		want  *BackupLogStatus
	}{
		"a standby":          {[]StatusNode{standby, uploader, {}}, uploader.Backup.Log},
		"a partitioned node": {[]StatusNode{partitioned, uploader, standby}, uploader.Backup.Log},
		"no leader":          {[]StatusNode{standby, partitioned}, partitioned.Backup.Log},
		"a stand-in":         {[]StatusNode{withoutLog, uploader}, uploader.Backup.Log},
		"no log":             {[]StatusNode{withoutLog}, nil},
	} {
		if got := clusterBackup(c.nodes); got.Log != c.want || got.Index != 9 || got.Keep != 0 {
			t.Errorf("%s: got %+v with the log %+v, want index 9 and the log %+v", name, got, got.Log, c.want)
		}
	}
}
