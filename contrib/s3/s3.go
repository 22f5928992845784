// Package s3 lets an embedded node back up to Amazon S3 or a compatible service. Import it for
// its side effect, and set syncsh.Config.BackupTo to an s3:// URL:
//
//	import _ "github.com/syncsh/syncsh/contrib/s3"
//
// Programs that don't import it don't link an S3 client. docs/reference/BACKUP.md lists the settings.
package s3

import (
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/s3"
)

func init() {
	backup.OpenS3 = func(url string) (backup.Store, error) { return s3.Open(url) }
}
