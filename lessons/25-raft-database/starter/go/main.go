// A database that should survive the loss of its leader: Raft, with the names of the paper.
//
// The paper is "In Search of an Understandable Consensus Algorithm (Extended Version)" by Ongaro
// and Ousterhout. Every command becomes a log entry. Raft keeps the logs identical, and so the
// databases are too. Read this file from the top: state, disk, election, log, clients.
//
// The library syncs the journal before any message of the same turn leaves, so no response
// acknowledges a change that is not yet on disk.
//
// Omitted: snapshots, membership changes, and serial numbers for requests (§8). Without serial
// numbers, a network that duplicates messages can make a write take effect twice.
package main

import (
	"reflect"
	"sort"

	"node/squall"
)

const (
	rpcTimeoutSeconds = 1
	heartbeatSeconds  = 0.1

	// The election timeout spans several heartbeats, so that one late heartbeat starts no election.
	minElectionTimeoutSeconds = 0.4
	maxElectionTimeoutSeconds = 0.8
)

// Entry is a log entry. Its index and term together identify it (§5.3).
type Entry struct {
	Term    int     `json:"term"` // of the leader that created it
	Command Command `json:"command"`
}

// Command is a client's read, write or cas request.
type Command struct {
	Type  string `json:"type"`
	Key   any    `json:"key"`
	Value any    `json:"value,omitempty"` // write only
	From  any    `json:"from,omitempty"`  // cas only
	To    any    `json:"to,omitempty"`    // cas only
}

// EntryID identifies a log entry.
type EntryID struct{ Index, Term int }

// Ballot is a term and this node's vote in it.
type Ballot struct {
	Term     int
	VotedFor string
}

// Change is a journal record: either a new ballot, or the log's new entries from Index on.
type Change struct {
	Ballot  *Ballot `json:",omitempty"`
	Index   int     `json:",omitempty"`
	Entries []Entry `json:",omitempty"`
}

var (
	node    = squall.New()
	journal = squall.OpenLog[Change](node, "journal")

	// Persistent state.
	currentTerm int
	votedFor    string        // in the current term; "" if none
	log         = []Entry{{}} // entry 0 is a placeholder

	// Volatile state.
	role          = "follower"        // or "candidate" or "leader"
	leader        string              // "" if unknown
	votes         = map[string]bool{} // nodes that voted for this candidate
	electionTimer = &squall.Timer{}
	commitIndex   int // last entry known to be committed
	lastApplied   int // last entry applied to the database

	// The leader's state for each follower.
	nextIndex  = map[string]int{} // next entry to send; a guess
	matchIndex = map[string]int{} // last entry known to be replicated

	database = map[any]any{}
	waiting  = map[EntryID]*squall.Message{} // requests whose entries are not yet committed
)

func main() {
	restore()
	node.On("init", func(*squall.Message) { resetElectionTimer() })
	node.On("request_vote", requestVote)
	node.On("vote", vote)
	node.On("append_entries", appendEntries)
	node.On("appended", appended)
	node.On("read", request)
	node.On("write", request)
	node.On("cas", request)
	node.Every(heartbeatSeconds, replicate)
	// Shown on the page and in reports: run squall view latest, and click a node.
	node.ShowEachStep(func() squall.Body {
		return squall.Body{
			"role": role, "term": currentTerm, "voted_for": votedFor,
			"commit": commitIndex, "log": log,
		}
	})
	node.Run()
}

// majority is the size of a quorum. Any two majorities share a node, which makes Raft safe.
func majority() int {
	return len(node.IDs)/2 + 1
}

func lastIndex() int {
	return len(log) - 1
}

func lastTerm() int {
	return log[len(log)-1].Term
}

// Disk: a journal of every change to the persistent state.

// restore replays the journal.
func restore() {
	for _, change := range journal.Records() {
		if change.Ballot != nil {
			currentTerm, votedFor = change.Ballot.Term, change.Ballot.VotedFor
		} else {
			log = append(log[:change.Index], change.Entries...)
		}
	}
}

func setBallot(term int, candidate string) {
	currentTerm, votedFor = term, candidate
	journal.Append(Change{Ballot: &Ballot{Term: term, VotedFor: candidate}})
}

// replaceTail replaces the log from index on with entries.
func replaceTail(index int, entries []Entry) {
	log = append(log[:index], entries...)
	journal.Append(Change{Index: index, Entries: entries})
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
	setBallot(currentTerm+1, node.ID)
	votes = map[string]bool{node.ID: true}
	for _, peer := range node.Peers {
		node.Send(peer, squall.Body{
			"type":           "request_vote",
			"term":           currentTerm,
			"last_log_index": lastIndex(),
			"last_log_term":  lastTerm(),
		})
	}
	countVotes()
}

// seeTerm makes this node a follower if the term is later than its own (§5.1).
func seeTerm(term int) {
	if term > currentTerm {
		setBallot(term, "")
		role, leader = "follower", ""
	}
}

func requestVote(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	canVote := votedFor == "" || votedFor == msg.Src // one vote per term, so one leader per term
	granted := term == currentTerm && canVote && isUpToDate(msg)

	if granted {
		setBallot(currentTerm, msg.Src)
		resetElectionTimer()
	}
	node.Send(msg.Src, squall.Body{"type": "vote", "term": currentTerm, "granted": granted})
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
	if term == currentTerm && squall.Get[bool](msg, "granted") {
		votes[msg.Src] = true
		countVotes()
	}
}

func countVotes() {
	if role == "candidate" && len(votes) >= majority() {
		role, leader = "leader", node.ID
		node.Agree("leader of term", currentTerm, node.ID)
		for _, peer := range node.Peers {
			nextIndex[peer], matchIndex[peer] = lastIndex()+1, 0
		}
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
	prevLogIndex := nextIndex[peer] - 1
	node.Send(peer, squall.Body{
		"type":           "append_entries",
		"term":           currentTerm,
		"prev_log_index": prevLogIndex,
		"prev_log_term":  log[prevLogIndex].Term,
		"entries":        log[prevLogIndex+1:],
		"leader_commit":  commitIndex,
	})
}

func appendEntries(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	isCurrent := term == currentTerm // a deposed leader learns the new term from the response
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
		"term":    currentTerm,
		"success": success,
		"index":   index,
	})
}

// hasEntry is the consistency check. Two logs that share an entry also share all earlier ones.
func hasEntry(index, term int) bool {
	return index <= lastIndex() && log[index].Term == term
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
	if role != "leader" || term != currentTerm {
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
	if index > commitIndex && log[index].Term == currentTerm {
		commit(index)
	}
}

// Clients: a request becomes a log entry.

// request takes two shortcuts that make it fast. Are they safe?
func request(msg *squall.Message) {
	command := commandOf(msg)
	if role != "leader" {
		forward(msg)
		return
	}
	if command.Type == "read" {
		// TODO: Prevent stale reads. This node may have been deposed without knowing it.
		node.Reply(msg, execute(command)) // shortcut: reads the local database
		return
	}
	replaceTail(lastIndex()+1, []Entry{{Term: currentTerm, Command: command}})
	waiting[EntryID{lastIndex(), currentTerm}] = msg
	replicate()

	// TODO: Acknowledge a write only once it would survive the loss of this leader.
	commit(lastIndex()) // shortcut: does not wait for the followers
}

func commandOf(msg *squall.Message) Command {
	command := Command{Type: msg.Type(), Key: squall.Get[any](msg, "key")}
	switch command.Type {
	case "write":
		command.Value = squall.Get[any](msg, "value")
	case "cas":
		command.From, command.To = squall.Get[any](msg, "from"), squall.Get[any](msg, "to")
	}
	return command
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
	commitIndex = max(commitIndex, index)
	for lastApplied < commitIndex {
		lastApplied++
		entry := log[lastApplied]

		// squall fails the run if two nodes apply different entries at one index.
		node.Agree("committed entry", lastApplied, entry)
		response := execute(entry.Command)

		id := EntryID{lastApplied, entry.Term}
		if client, ok := waiting[id]; ok {
			delete(waiting, id)
			node.Reply(client, response)
		}
	}
}

// execute is deterministic, so all nodes reach the same state.
func execute(command Command) squall.Body {
	value, exists := database[command.Key]
	switch {
	case command.Type == "write":
		database[command.Key] = command.Value
		return squall.Body{"type": "write_ok"}
	case !exists:
		return (&squall.Error{Code: squall.KeyDoesNotExist, Text: "key does not exist"}).Body()
	case command.Type == "read":
		return squall.Body{"type": "read_ok", "value": value}
	case !reflect.DeepEqual(value, command.From):
		return (&squall.Error{Code: squall.PreconditionFailed, Text: "the value differs"}).Body()
	default:
		database[command.Key] = command.To
		return squall.Body{"type": "cas_ok"}
	}
}
