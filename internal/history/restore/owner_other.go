//go:build !unix

package restore

// keepOwner does nothing: on Windows, new files inherit the permissions of their directory.
func keepOwner(string) func() error { return func() error { return nil } }
