package client

import "cmp"

// clusterBackup returns the newest backup that any node knows, with the log as its uploader sees it.
// It returns nil if no node has a backup schedule.
func clusterBackup(nodes []StatusNode) *BackupStatus {
	var newest *BackupStatus
	var uploader *StatusNode
	for i, n := range nodes {
		b := n.Backup
		if b == nil {
			continue
		}
		if newest == nil || cmp.Or(cmp.Compare(b.Index, newest.Index), cmp.Compare(b.CheckedMs, newest.CheckedMs)) > 0 {
			newest = b
		}
		if b.Log != nil && (uploader == nil || knowsLogBetter(&nodes[i], uploader)) {
			uploader = &nodes[i]
		}
	}
	if newest == nil {
		return nil
	}
	shared := *newest
	shared.EverySeconds = 0
	shared.Keep = 0
	shared.KeepPeriods = ""
	shared.Elsewhere = false
	shared.Log = nil
	if uploader != nil {
		shared.Log = uploader.Backup.Log
	}
	return &shared
}

// knowsLogBetter compares two nodes that may upload the log. A node without a leader uploads too, but
// doesn't know of the cluster's latest calls.
func knowsLogBetter(a, b *StatusNode) bool {
	rank := func(n *StatusNode) int {
		switch {
		case !n.Backup.Log.Uploads:
			return 0
		case n.Leader == "":
			return 1
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Backup.Log.Index, b.Backup.Log.Index)) > 0
}
