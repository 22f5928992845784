package memory

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// cgroupFiles names the files of a version of cgroups, and the lines of memory.stat that count
// cached files. The kernel drops those before it kills a process.
type cgroupFiles struct {
	mount, usage   string
	limits, cached []string
}

var (
	cgroupV1 = cgroupFiles{
		mount:  "sys/fs/cgroup/memory",
		usage:  "memory.usage_in_bytes",
		limits: []string{"memory.limit_in_bytes"},
		cached: []string{"total_active_file ", "total_inactive_file "},
	}
	cgroupV2 = cgroupFiles{
		mount: "sys/fs/cgroup",
		usage: "memory.current",
		// Above memory.high, which is systemd's MemoryHigh=, the kernel slows a process almost to a halt.
		limits: []string{"memory.max", "memory.high"},
		cached: []string{"active_file ", "inactive_file "},
	}
)

// A cgroupLimit is a limit on the memory of a cgroup.
type cgroupLimit struct {
	bytes int64
	dir   string
	files cgroupFiles
}

// cgroupLimits returns the limits of the process's cgroups and of those above them. root is the root
// of the file system.
func cgroupLimits(root fs.FS) (limits []cgroupLimit) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has any
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(fields) < 3:
		case fields[1] == "":
			limits = append(limits, cgroupV2.limitsOf(root, fields[2])...)
		case listsMemory(fields[1]):
			limits = append(limits, mountedV1(root).limitsOf(root, fields[2])...)
		}
	}
	return limits
}

// listsMemory reports whether a list such as "cpu,memory" has that controller. In version 1, several may share a mount.
func listsMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// mountedV1 returns cgroupV1 with the actual mount. A shared one has another name, and need not have a link of the usual one.
func mountedV1(root fs.FS) cgroupFiles {
	files := cgroupV1
	if _, err := fs.Stat(root, files.mount); err == nil {
		return files
	}
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo") // without it, no limit is found
	for line := range strings.Lines(string(mounts)) {
		// A line has: ID PARENT DEVICE ROOT MOUNT_POINT ... - TYPE SOURCE OPTIONS
		before, after, _ := strings.Cut(line, " - ")
		mount := strings.Fields(before)
		system := strings.Fields(after)
		if len(mount) > 4 && len(system) > 2 && system[0] == "cgroup" && listsMemory(system[2]) {
			files.mount = strings.TrimPrefix(mount[4], "/")
			break
		}
	}
	return files
}

// limitsOf returns the limits of a group and of those above it.
func (c cgroupFiles) limitsOf(root fs.FS, group string) (limits []cgroupLimit) {
	for group = path.Join("/", group); ; group = path.Dir(group) {
		dir := path.Join(c.mount, group)
		for _, file := range c.limits {
			if n, limited := numberIn(root, path.Join(dir, file), ""); limited && n < limitMax {
				limits = append(limits, cgroupLimit{n, dir, c})
			}
		}
		if group == "/" {
			return limits
		}
	}
}

// free returns how much more memory the limit allows.
func (l cgroupLimit) free(root fs.FS) int64 {
	used, _ := numberIn(root, path.Join(l.dir, l.files.usage), "")
	for _, label := range l.files.cached {
		cached, _ := numberIn(root, path.Join(l.dir, "memory.stat"), label)
		used -= cached
	}
	return l.bytes - used
}
