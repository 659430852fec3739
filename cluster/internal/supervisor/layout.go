package supervisor

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/internal/ident"
)

// ReplicaDir returns the directory of the node's replica of a group.
func (sv *Supervisor) ReplicaDir(group ident.SwarmID) string {
	if IsDirectory(group) {
		return sv.DirectoryDir(uint32(group) &^ refounded)
	}
	return filepath.Join(sv.cfg.Dir, "swarms", group.String())
}

// IsDirectory reports whether group is the original directory group or a recovered one.
func IsDirectory(group ident.SwarmID) bool {
	return group == ident.DirectoryGroup || group&refounded != 0
}

// RaftDir returns the subdirectory of ReplicaDir that package consensus owns.
func (sv *Supervisor) RaftDir(group ident.SwarmID) string {
	if IsDirectory(group) {
		return sv.ReplicaDir(group)
	}
	return filepath.Join(sv.ReplicaDir(group), "raft")
}

// refounded is set in the group numbers of recovered directory groups. It keeps them distinct from swarms and
// from ident.DirectoryGroup.
const refounded = 1 << 31

// DirectoryGroup returns the wire number of the directory group that a signer set created.
func DirectoryGroup(founding uint32) ident.SwarmID {
	if founding == 0 {
		return ident.DirectoryGroup
	}
	return ident.SwarmID(refounded | founding)
}

// DirectoryDir returns the directory of this node's replica of that group.
func (sv *Supervisor) DirectoryDir(founding uint32) string {
	name := "directory"
	if founding > 0 {
		name += "-" + strconv.FormatUint(uint64(founding), 10)
	}
	return filepath.Join(sv.cfg.Dir, name)
}

// statusGroup returns the number under which a group appears in a status.
func statusGroup(group ident.SwarmID) ident.SwarmID {
	if IsDirectory(group) {
		return ident.DirectoryGroup
	}
	return group
}

// RaftDirs returns the directories of all Raft logs in the data directory dir, except those set aside.
func RaftDirs(dir string) (out []string) {
	for _, pattern := range []string{"directory*", "swarms/*/raft"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for a malformed pattern
		for _, name := range names {
			if !strings.Contains(name, ".") {
				out = append(out, filepath.Join(dir, name))
			}
		}
	}
	return out
}

// SwarmRaftDir is RaftDir for a swarm in the data directory dir.
func SwarmRaftDir(dir string, swarm ident.SwarmID) string {
	return (&Supervisor{cfg: Config{Dir: dir}}).RaftDir(swarm)
}

// MailDirOf returns the directory of the mailboxes that belong to a swarm's Raft log.
func MailDirOf(raft string) string { return filepath.Join(filepath.Dir(raft), "mail") }

// Exists reports whether a file or directory exists.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
