package memory

import (
	"io/fs"
	"path"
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
		case fields[1] == "memory":
			limits = append(limits, cgroupV1.limitsOf(root, fields[2])...)
		}
	}
	return limits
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
