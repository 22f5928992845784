package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// checkMounted returns an error if the host's table of file systems puts dir on one that is not mounted. The directory
// would then be empty or missing, like a new one. Only the deepest mount point above dir counts.
func checkMounted(dir, configuredFile, mountedFile string) error {
	path, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	path = resolve(path)
	mounted := readMounts(mountedFile)
	if len(mounted) == 0 { // the system has no such list
		return nil
	}
	configured := readMounts(configuredFile)
	for i := range configured { // the kernel's own list has no links
		configured[i].point = resolve(configured[i].point)
	}
	wanted := deepestAbove(path, configured).point
	if wanted == "" || wanted == "/" {
		return nil
	}
	holder := deepestAbove(wanted, mounted)
	// A deeper mount serves too, unless it only repeats the bare mount point's file system, as ReadWritePaths= of systemd does.
	if holder.point == wanted || deepestAbove(path, mounted).source != holder.source {
		return nil
	}
	return fmt.Errorf("%s lists %s, which is not mounted", configuredFile, wanted)
}

// A mount is a line of a file with the format of fstab(5).
type mount struct{ source, point string }

// readMounts returns no mounts if the file can't be read.
func readMounts(file string) (mounts []mount) {
	table, _ := os.ReadFile(file)
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 1 && !strings.HasPrefix(fields[0], "#") && filepath.IsAbs(fields[1]) {
			mounts = append(mounts, mount{fields[0], filepath.Clean(strings.ReplaceAll(fields[1], `\040`, " "))})
		}
	}
	return mounts
}

// deepestAbove returns the mount that holds a resolved path, or the zero mount. Of two at one point, the later hides the earlier.
func deepestAbove(path string, mounts []mount) (deepest mount) {
	for _, m := range mounts {
		if rel, err := filepath.Rel(m.point, path); err == nil && filepath.IsLocal(rel) && len(m.point) >= len(deepest.point) {
			deepest = m
		}
	}
	return deepest
}
