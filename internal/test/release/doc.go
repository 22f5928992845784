// Package release tests that this build can read everything that released builds wrote.
//
// Each directory in testdata is named after a release and holds a data directory, a backup,
// a key file, a login and a trace of the log, all written by that build
// through testdata/make.sh. They are never rewritten. Tests that need processes, such as
// the rolling upgrade, are in internal/test/suite/upgrade.
package release
