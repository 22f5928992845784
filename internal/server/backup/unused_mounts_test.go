//go:build unix

package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A directory on a volume that is not mounted must not pass for an unused one, whichever links lead to it.
// A stale line for a directory above a mounted volume is of no concern.
func TestUnmountedDirectoryIsNotUnused(t *testing.T) {
	dir := resolve(t.TempDir())
	write := func(name string, lines ...string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(strings.Join(lines, "\n"), "DIR", dir)), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	fstab := write("fstab", "/dev/a / ext4", `nas:/a DIR/old\040nas nfs`, "nas:/b DIR/nas nfs", "#nas:/c DIR/local nfs", "/dev/b none swap",
		"nas:/d DIR/nas/inner nfs", "nas:/e DIR/stale/listed nfs", "/dev/c DIR/stale auto nofail")
	mounts := write("mounts", "/dev/a / ext4", "nas:/b DIR/nas nfs", "nas:/e DIR/stale/listed nfs", "nas:/f DIR/stale/unlisted nfs", "/dev/a DIR/stale/bound ext4")
	for link, target := range map[string]string{"absolute": dir + "/old nas/shop", "relative": "old nas", "chain": "relative/shop", "good": "nas/shop", "loop": "loop"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	for path, mounted := range map[string]bool{
		"old nas/shop": false, "old nas": false, "old nas2": true, "nas/shop": true, "local/shop": true,
		"absolute": false, "relative/shop": false, "chain/below": false, "good": true, "loop/shop": true,
		"nas/inner/shop": false, "stale/shop": false, "stale/listed/shop": true, "stale/unlisted/shop": true, "stale/bound": false,
	} {
		if err := checkMounted(filepath.Join(dir, path), fstab, mounts); (err == nil) != mounted {
			t.Errorf("%s: got %v, want mounted=%t", path, err, mounted)
		}
	}
}
