package memory

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestFreeOn(t *testing.T) {
	const host = "MemTotal:  9000 kB\nMemAvailable:    4000 kB\n"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"another system", nil, math.MaxInt64},
		{"no limit", map[string]string{"proc/meminfo": host, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, 4000 << 10},
		{"a limit above the process's group, whose cached files are free", map[string]string{
			"proc/meminfo": host, "proc/self/cgroup": "0::/pod/node\n",
			"sys/fs/cgroup/pod/node/memory.max": "max\n",
			"sys/fs/cgroup/pod/memory.max":      "1000\n",
			"sys/fs/cgroup/pod/memory.current":  "900\n",
			"sys/fs/cgroup/pod/memory.stat":     "anon 600\ninactive_file 200\nactive_file 50\n",
		}, 350},
		{"memory.high below memory.max", map[string]string{
			"proc/meminfo": host, "proc/self/cgroup": "0::/node\n",
			"sys/fs/cgroup/node/memory.max":     "2000\n",
			"sys/fs/cgroup/node/memory.high":    "1000\n",
			"sys/fs/cgroup/node/memory.current": "900\n",
		}, 100},
		{"version 1 in a container, which sees its group as the root", map[string]string{
			"proc/meminfo": host, "proc/self/cgroup": "5:cpu:/other\n4:memory:/docker/abc\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "1000\n",
			"sys/fs/cgroup/memory/memory.usage_in_bytes": "900\n",
			"sys/fs/cgroup/memory/memory.stat":           "inactive_file 1\ntotal_inactive_file 200\n",
		}, 300},
		{"version 1 with another controller, and a link of the usual name", map[string]string{
			"proc/meminfo": host, "proc/self/cgroup": "4:cpu,memory:/node\n",
			"sys/fs/cgroup/memory/node/memory.limit_in_bytes": "1000\n",
			"sys/fs/cgroup/memory/node/memory.usage_in_bytes": "900\n",
		}, 100},
		{"version 1 with another controller, and no such link", map[string]string{
			"proc/meminfo": host, "proc/self/cgroup": "4:memory,hugetlb:/node\n",
			"proc/self/mountinfo": "30 25 0:26 / /sys/fs/cgroup/cpu rw shared:9 - cgroup cgroup rw,cpu\n" +
				"31 25 0:27 / /sys/fs/cgroup/hugetlb,memory rw,nosuid shared:10 - cgroup cgroup rw,memory,hugetlb\n",
			"sys/fs/cgroup/hugetlb,memory/node/memory.limit_in_bytes": "1000\n",
			"sys/fs/cgroup/hugetlb,memory/node/memory.usage_in_bytes": "900\n",
		}, 100},
	} {
		root := fstest.MapFS{}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := freeOn(root); got != c.want {
			t.Errorf("%s: got %d, expected %d", c.name, got, c.want)
		}
	}
}
