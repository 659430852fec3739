package consensus

import "github.com/hashicorp/raft"

// hashicorp/raft lets a follower set its commit index to min(leader's commit, its own last index). The Raft
// paper says min(leader's commit, last index that the message covers), because beyond that a follower may
// hold uncommitted entries of an earlier term that the leader has not yet overwritten. A leader that reads
// its last index, backs off after failures, and only then reads its commit index sends exactly such a
// message: empty, with an old previous index and a newer commit index. The follower then applies its stale
// entries, and the replicas diverge permanently.
//
// Lowering LeaderCommitIndex to the last index that the message covers loses nothing, since the next message
// covers and commits more. Both the sender and the receiver clamp, so that a replica without this fix cannot
// harm the others.

// clampCommit lowers the commit index of a message to the last index that the message covers.
func clampCommit(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, covered(req))
}

// covered returns the last index that a message covers.
func covered(req *raft.AppendEntriesRequest) uint64 {
	return req.PrevLogEntry + uint64(len(req.Entries))
}
