package cluster

import (
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// This file monitors file descriptors and memory.

// nearly is the share of a resource at which status warns.
const nearly = 0.9

// descriptorProblem describes a shortage of file descriptors, or returns "".
func descriptorProblem(open, limit int) string {
	if limit == 0 || float64(open) < nearly*float64(limit) {
		return ""
	}
	return fmt.Sprintf("%d of %d file descriptors are in use, so connections may have to wait: raise the "+
		"limit (ulimit -n, or LimitNOFILE= of the service)", open, limit)
}

// memoryProblem describes a shortage of memory according to the kernel's files below root. It returns "" if
// there is enough or the files are missing.
func memoryProblem(root string) string {
	used, limit := groupMemory(root)
	if limit == 0 {
		used, limit = machineMemory(root)
	}
	if limit == 0 || float64(used) < nearly*float64(limit) {
		return ""
	}
	return fmt.Sprintf("%d of %d MiB of memory are in use, and the node is killed if it runs out: add "+
		"memory, or stop other processes", used>>20, limit>>20)
}

// groupMemory returns the memory use of this process's control group, without file caches, and its limit. The
// limit is 0 if there is none.
func groupMemory(root string) (used, limit uint64) {
	_, group, ok := strings.Cut(read(root, "proc/self/cgroup"), "0::")
	if !ok {
		return 0, 0
	}
	dir := path.Join("sys/fs/cgroup", strings.TrimSpace(group))
	limit, err := strconv.ParseUint(strings.TrimSpace(read(root, path.Join(dir, "memory.max"))), 10, 64)
	if err != nil {
		return 0, 0 // "max"
	}
	return figure(read(root, path.Join(dir, "memory.stat")), "anon"), limit
}

// machineMemory returns the machine's used and total memory, or zeros if they are unknown.
func machineMemory(root string) (used, total uint64) {
	proc, err := procfs.NewFS(path.Join(root, "proc"))
	if err != nil {
		return 0, 0
	}
	info, err := proc.Meminfo()
	if err != nil || info.MemTotalBytes == nil || info.MemAvailableBytes == nil {
		return 0, 0
	}
	total = *info.MemTotalBytes
	return total - min(total, *info.MemAvailableBytes), total
}

func read(root, name string) string {
	b, _ := os.ReadFile(path.Join(root, name)) // a missing file reads as empty
	return string(b)
}

// figure returns the number that follows name at the start of a line.
func figure(text, name string) uint64 {
	for line := range strings.Lines(text) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == name {
			n, _ := strconv.ParseUint(f[1], 10, 64)
			return n
		}
	}
	return 0
}

// resourceProblems reports resources that are nearly exhausted.
func resourceProblems(root string) (out []string) {
	for _, p := range []string{descriptorProblem(rpc.Descriptors()), memoryProblem(root)} {
		if p != "" {
			out = append(out, p)
		}
	}
	return out
}
