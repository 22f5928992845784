package backupfile

import (
	"testing"
)

// The log of a data directory that was copied to S3 is not read. The directory to which the
// snapshot was downloaded says nothing about it.
func TestLaterEntriesInS3(t *testing.T) {
	for location, wantWarning := range map[string]bool{"s3://b/n1/snapshot-20-1.snap": true, "s3://b/nightly.snap": false} {
		found := Found{Location: location, Path: t.TempDir()}
		if why := found.LaterEntries(t.Context(), 20); (why != "") != wantWarning {
			t.Errorf("%s: %q", location, why)
		}
	}
}
