// The follower's side of log replication (§5.3).

package replica

import "time"

const methodAppendEntries = "appendEntries"

// An AppendRequest carries the entries that follow PrevLogIndex. Without any, it is a heartbeat.
type AppendRequest struct {
	Term         uint64  `json:"term"`
	PrevLogIndex uint64  `json:"prevLogIndex"`
	PrevLogTerm  uint64  `json:"prevLogTerm"`
	Entries      []Entry `json:"entries,omitempty"`
	LeaderCommit uint64  `json:"leaderCommit"`
}

// An AppendResponse reports whether the follower has the request's entries on disk.
type AppendResponse struct {
	Term      uint64 `json:"term"`
	Success   bool   `json:"success"`
	NextIndex uint64 `json:"nextIndex,omitempty"` // After a failure, the entry to try next.
}

// AppendEntries handles a leader's request. Repeated and delayed requests are harmless.
func (n *Node) AppendEntries(request AppendRequest) (AppendResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if !n.acceptLeader(request.Term) {
		return AppendResponse{Term: n.currentTerm}, nil
	}

	// The new entries must continue this log. Committed entries always match the leader's.
	previous := request.PrevLogIndex
	if previous > n.commitIndex && !n.log.has(previous, request.PrevLogTerm) {
		return AppendResponse{Term: n.currentTerm, NextIndex: n.retryIndex(previous)}, nil
	}

	// Only a conflict may remove entries. A delayed request must not undo a later one.
	for i, entry := range request.Entries {
		if entry.Index > n.commitIndex && !n.log.has(entry.Index, entry.Term) {
			n.log.append(request.Entries[i:]...)
			break
		}
	}

	// Entries beyond this request may be left over from another leader, so they must not commit.
	n.commit(min(previous+uint64(len(request.Entries)), request.LeaderCommit))
	return AppendResponse{Term: n.currentTerm, Success: true}, nil
}

// acceptLeader rejects a deposed leader. For the current one, it restarts the election timeout.
func (n *Node) acceptLeader(term uint64) bool {
	if term < n.currentTerm {
		return false
	}

	n.observeTerm(term)
	n.heardAt = time.Now()
	n.idleSince = n.heardAt
	return true
}

// retryIndex returns the entry with which the leader should continue after a mismatch at index. It
// skips a whole term, which saves a round trip for each entry.
func (n *Node) retryIndex(index uint64) uint64 {
	if index > n.log.lastIndex() {
		return n.log.lastIndex() + 1
	}

	term := n.log.at(index).Term
	for index > n.commitIndex+1 && n.log.at(index-1).Term == term {
		index--
	}
	return index
}
