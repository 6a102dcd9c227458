// A Raft counter that should survive crashes. Its persistence is incomplete, its log unbounded.
//
// Read this file from the top: disk, election, log, clients. The election and the log are those of
// the lesson Log replication.
package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sort"

	"node/squall"
)

const (
	rpcTimeoutSeconds = 1
	heartbeatSeconds  = 0.1

	// The election timeout spans several heartbeats, so that one late heartbeat starts no election.
	minElectionTimeoutSeconds = 0.4
	maxElectionTimeoutSeconds = 0.8

	diskBytes = 4000 // the disk's capacity
)

// Entry is a log entry. Its index and term together identify it (§5.3).
type Entry struct {
	Term  int `json:"term"`  // of the leader that created it
	Delta int `json:"delta"` // amount to add; 0 in a no-op
}

// EntryID identifies a log entry.
type EntryID struct{ Index, Term int }

// Disk is the persistent state, which a node needs after a restart.
type Disk struct {
	CurrentTerm int     `json:"current_term"`
	VotedFor    string  `json:"voted_for"` // in the current term; "" if none
	Log         []Entry `json:"log"`
}

var (
	node = squall.New()
	path = filepath.Join(os.Getenv("SQUALL_DATA"), "disk.json")
	disk = Disk{Log: []Entry{{}}} // entry 0 is a placeholder

	// Volatile state.
	role          = "follower"        // or "candidate" or "leader"
	leader        string              // "" if unknown
	votes         = map[string]bool{} // nodes that voted for this candidate
	electionTimer = &squall.Timer{}
	commitIndex   int // last entry known to be committed
	lastApplied   int // last entry applied to the counter
	total         int // the counter

	// The leader's state for each follower.
	nextIndex  = map[string]int{} // next entry to send; a guess
	matchIndex = map[string]int{} // last entry known to be replicated

	waiting = map[EntryID]*squall.Message{} // requests whose entries are not yet committed
)

func main() {
	restore()
	node.On("init", func(*squall.Message) { resetElectionTimer() })
	node.On("request_vote", requestVote)
	node.On("vote", vote)
	node.On("append_entries", appendEntries)
	node.On("appended", appended)
	node.On("add", add)
	node.On("read", read)
	node.Every(heartbeatSeconds, replicate)
	// Shown on the page and in reports: run squall view latest, and click a node.
	node.ShowEachStep(func() squall.Body {
		return squall.Body{
			"role": role, "term": disk.CurrentTerm, "voted_for": disk.VotedFor,
			"commit": commitIndex, "last": lastIndex(),
		}
	})
	node.Run()
}

// majority is the size of a quorum. Any two majorities share a node, which makes Raft safe.
func majority() int {
	return len(node.IDs)/2 + 1
}

func lastIndex() int {
	return len(disk.Log) - 1
}

func lastTerm() int {
	return disk.Log[len(disk.Log)-1].Term
}

// Disk: one file. A handler saves its changes before it sends the messages that depend on them.
//
// TODO: Not every change to the persistent state reaches the disk. Find the one that a crash loses,
// and persist it.

// save writes a new file and renames it over the old one, so that a crash leaves no partial file.
func save() {
	data, err := json.Marshal(disk)
	check(err)
	if len(data) > diskBytes {
		panic("the disk is full")
	}

	// Without this sync, the rename could reach the disk before the contents do.
	check(os.WriteFile(path+".new", data, 0o644))
	syncPath(path + ".new")

	// The rename changes the directory, so it is durable only once that is synced too.
	check(os.Rename(path+".new", path))
	syncPath(filepath.Dir(path))
}

// syncPath waits until a file or directory is on disk.
func syncPath(name string) {
	file, err := os.Open(name)
	check(err)
	defer file.Close()
	check(file.Sync())
}

// restore loads the state that was saved before a restart.
func restore() {
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	check(err)
	check(json.Unmarshal(data, &disk))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func setBallot(term int, candidate string) {
	disk.CurrentTerm, disk.VotedFor = term, candidate
	save()
}

// replaceTail replaces the log from index on with entries.
func replaceTail(index int, entries []Entry) {
	disk.Log = append(disk.Log[:index], entries...)
}

// Election (§5.2): a node that receives no heartbeats becomes a candidate.

// resetElectionTimer picks a random timeout, so that two nodes rarely time out together.
func resetElectionTimer() {
	const spread = maxElectionTimeoutSeconds - minElectionTimeoutSeconds
	timeout := minElectionTimeoutSeconds + spread*node.Random.Float64()
	electionTimer.Cancel()
	electionTimer = node.After(timeout, startElection)
}

func startElection() {
	resetElectionTimer() // a split vote leads to another election
	if role == "leader" {
		return // a leader receives no heartbeats
	}

	role, leader = "candidate", ""
	setBallot(disk.CurrentTerm+1, node.ID)
	votes = map[string]bool{node.ID: true}
	for _, peer := range node.Peers {
		node.Send(peer, squall.Body{
			"type":           "request_vote",
			"term":           disk.CurrentTerm,
			"last_log_index": lastIndex(),
			"last_log_term":  lastTerm(),
		})
	}
	countVotes()
}

// seeTerm makes this node a follower if the term is later than its own (§5.1).
func seeTerm(term int) {
	if term > disk.CurrentTerm {
		role, leader = "follower", ""
		setBallot(term, "")
	}
}

func requestVote(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	// One vote per term, so one leader per term.
	canVote := disk.VotedFor == "" || disk.VotedFor == msg.Src
	granted := term == disk.CurrentTerm && canVote && isUpToDate(msg)

	if granted {
		setBallot(disk.CurrentTerm, msg.Src)
		resetElectionTimer()
	}
	node.Send(msg.Src, squall.Body{"type": "vote", "term": disk.CurrentTerm, "granted": granted})
}

// isUpToDate reports whether a candidate's log is at least as up to date as this node's (§5.4.1).
// A majority has every committed entry, so a candidate that lacks one cannot win.
func isUpToDate(msg *squall.Message) bool {
	if term := squall.Get[int](msg, "last_log_term"); term != lastTerm() {
		return term > lastTerm()
	}
	return squall.Get[int](msg, "last_log_index") >= lastIndex()
}

func vote(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	if term == disk.CurrentTerm && squall.Get[bool](msg, "granted") {
		votes[msg.Src] = true
		countVotes()
	}
}

func countVotes() {
	if role == "candidate" && len(votes) >= majority() {
		role, leader = "leader", node.ID
		node.Agree("leader of term", disk.CurrentTerm, node.ID)
		for _, peer := range node.Peers {
			nextIndex[peer], matchIndex[peer] = lastIndex()+1, 0
		}

		// Committing this no-op also commits the entries of earlier terms.
		replaceTail(lastIndex()+1, []Entry{{Term: disk.CurrentTerm}})
		replicate() // at once, before another node times out
	}
}

// Log replication (§5.3): the followers' logs converge on the leader's.

// replicate runs for each request, and periodically as the heartbeat.
func replicate() {
	if role == "leader" {
		for _, peer := range node.Peers {
			sendEntries(peer)
		}
	}
}

// sendEntries sends the entries from nextIndex on, with the index and term of the previous entry.
func sendEntries(peer string) {
	// TODO (star 3): If the follower needs compacted entries, send "install_snapshot" instead, and
	// add a handler for that message.
	prevLogIndex := nextIndex[peer] - 1
	node.Send(peer, squall.Body{
		"type":           "append_entries",
		"term":           disk.CurrentTerm,
		"prev_log_index": prevLogIndex,
		"prev_log_term":  disk.Log[prevLogIndex].Term,
		"entries":        disk.Log[prevLogIndex+1:],
		"leader_commit":  commitIndex,
	})
}

func appendEntries(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	isCurrent := term == disk.CurrentTerm // a deposed leader learns the new term from the response
	if isCurrent {
		role, leader = "follower", msg.Src
		resetElectionTimer()
	}

	prevLogIndex := squall.Get[int](msg, "prev_log_index")
	success := isCurrent && hasEntry(prevLogIndex, squall.Get[int](msg, "prev_log_term"))
	var index int // the logs match up to here; after a rejection, at most up to here
	if success {
		entries := squall.Get[[]Entry](msg, "entries")
		index = prevLogIndex + len(entries)
		store(prevLogIndex+1, entries)
		commit(min(squall.Get[int](msg, "leader_commit"), index)) // later entries may still differ
	} else {
		index = max(0, min(prevLogIndex-1, lastIndex()))
	}
	sendAppended(msg.Src, success, index)
}

func sendAppended(dest string, success bool, index int) {
	node.Send(dest, squall.Body{
		"type":    "appended",
		"term":    disk.CurrentTerm,
		"success": success,
		"index":   index,
	})
}

// hasEntry is the consistency check. Two logs that share an entry also share all earlier ones.
func hasEntry(index, term int) bool {
	return index <= lastIndex() && disk.Log[index].Term == term
}

// store truncates the log only at a conflict, so that a delayed message cannot undo a newer one.
func store(first int, entries []Entry) {
	for i, entry := range entries {
		if !hasEntry(first+i, entry.Term) {
			replaceTail(first+i, entries[i:])
			return
		}
	}
}

func appended(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	if role != "leader" || term != disk.CurrentTerm {
		return
	}

	// The rejection of a request from an earlier term may point past the end of this log.
	index := min(squall.Get[int](msg, "index"), lastIndex())
	nextIndex[msg.Src] = index + 1
	if squall.Get[bool](msg, "success") {
		matchIndex[msg.Src] = max(matchIndex[msg.Src], index)
		advanceCommitIndex()
	} else {
		sendEntries(msg.Src) // retry from an earlier entry
	}
}

// advanceCommitIndex commits the last entry that a majority has, if it is from the current term.
//
// An entry from an earlier term can be on a majority and still be overwritten, by a leader whose
// last entry has a later term (figure 8). An entry from the current term prevents the election of
// such a leader, and so commits all earlier entries (§5.4.2).
func advanceCommitIndex() {
	indexes := []int{lastIndex()}
	for _, peer := range node.Peers {
		indexes = append(indexes, matchIndex[peer])
	}
	sort.Ints(indexes)
	index := indexes[len(indexes)-majority()]
	if index > commitIndex && disk.Log[index].Term == disk.CurrentTerm {
		commit(index)
	}
}

// Clients: a request becomes an entry, and gets its response once the entry is committed.

func add(msg *squall.Message) {
	delta := squall.Get[int](msg, "delta")
	if role != "leader" {
		forward(msg)
		return
	}
	replaceTail(lastIndex()+1, []Entry{{Term: disk.CurrentTerm, Delta: delta}})
	waiting[EntryID{lastIndex(), disk.CurrentTerm}] = msg
	replicate()
	advanceCommitIndex() // a single node is its own majority
}

// forward passes a request to the leader, and the leader's response to the client. It never
// retries, because the request could then take effect twice.
func forward(msg *squall.Message) {
	if leader == "" {
		panic(&squall.Error{Code: squall.TemporarilyUnavailable, Text: "there is no leader yet"})
	}
	node.RPC(leader, msg.Body, rpcTimeoutSeconds, func(response *squall.Message, err error) {
		if err != nil {
			panic(err) // the library sends the error to the client
		}
		node.Reply(msg, response.Body)
	})
}

// commit marks the entries up to index as committed, and applies them in order.
func commit(index int) {
	// TODO (star 3): Compact the log: once entries are applied, replace them with a snapshot.
	commitIndex = max(commitIndex, index)
	for lastApplied < commitIndex {
		lastApplied++
		entry := disk.Log[lastApplied]
		total += entry.Delta

		// squall fails the run if two nodes have different sums after the same entry.
		node.Agree("sum after entry", lastApplied, total)

		id := EntryID{lastApplied, entry.Term}
		if client, ok := waiting[id]; ok {
			delete(waiting, id)
			node.Reply(client, squall.Body{"type": "add_ok"})
		}
	}
}

// read is served by any node. The value may be stale, but includes only committed entries.
func read(msg *squall.Message) {
	node.Reply(msg, squall.Body{"type": "read_ok", "value": total})
}
