//go:build unix

package restore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// keepOwner records the owner of dir, or of its nearest existing ancestor. If the process
// runs as root, the returned function gives that owner all root-owned files in dir, and the
// directories that were created above it. The service can then still open them after a
// restore with sudo.
func keepOwner(dir string) func() error {
	path, _ := filepath.Abs(dir)
	info, err := os.Stat(path)
	for errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path) {
		dir, path = path, filepath.Dir(path)
		info, err = os.Stat(path)
	}
	return func() error {
		if err != nil || os.Geteuid() != 0 || info.Sys().(*syscall.Stat_t).Uid == 0 {
			return nil
		}
		return chownTree(dir, info.Sys().(*syscall.Stat_t))
	}
}

// chownTree changes the owner of the root-owned files in dir. It does not follow links,
// because the new owner could have planted a link that points outside dir.
func chownTree(dir string, owner *syscall.Stat_t) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if name == "lost+found" {
			return fs.SkipDir
		}
		if err != nil {
			return err
		}
		info, err := root.Lstat(name)
		if err != nil {
			return err
		}
		if s := info.Sys().(*syscall.Stat_t); s.Uid != 0 || (!info.IsDir() && s.Nlink > 1) {
			return nil
		}
		return root.Lchown(name, int(owner.Uid), int(owner.Gid))
	})
}
