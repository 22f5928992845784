//go:build !unix

package gateway

import "os"

// versionOf knows no version, because programs can set all of a file's times on Windows. So each
// request hashes its file there.
func versionOf(*os.File) (fileVersion, bool) { return fileVersion{}, false }
