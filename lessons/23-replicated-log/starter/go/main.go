// A chat whose messages should be in the same order on every node, with the Raft paper's names.
//
// Each chat message becomes a log entry. If the logs were identical, the chats would be too.
// Read this file from the top: election, log, clients. The election is the one you know, with one
// more condition for a vote. Only ballots are on disk, so no node may crash.
package main

import (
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
	Term int  `json:"term"` // of the leader that created it
	Said Said `json:"said"`
}

// Said is a client's say request.
type Said struct {
	Type string `json:"type,omitempty"`
	Room string `json:"room,omitempty"`
	User string `json:"user,omitempty"`
	Text any    `json:"text,omitempty"`
	ID   string `json:"id,omitempty"`
}

// MessageID identifies a chat message across a client's retries.
type MessageID struct{ User, ID string }

// EntryID identifies a log entry.
type EntryID struct{ Index, Term int }

// Ballot is a term and this node's vote in it.
type Ballot struct {
	Term     int
	VotedFor string
}

var (
	node    = squall.New()
	ballots = squall.OpenLog[Ballot](node, "ballots")

	currentTerm int
	votedFor    string        // in the current term; "" if none
	log         = []Entry{{}} // entry 0 is a placeholder

	role          = "follower"        // or "candidate" or "leader"
	leader        string              // "" if unknown
	votes         = map[string]bool{} // nodes that voted for this candidate
	electionTimer = &squall.Timer{}
	commitIndex   int // last entry known to be committed
	lastApplied   int // last entry applied to the chat

	// The leader's state for each follower.
	matchIndex = map[string]int{} // last entry known to be replicated

	rooms     = map[string][][3]any{} // [sequence number, user, text] of each message
	sequences = map[MessageID]int{}
	waiting   = map[EntryID]*squall.Message{} // requests whose entries are not yet committed
)

func main() {
	restore()
	node.On("init", func(*squall.Message) { resetElectionTimer() })
	node.On("request_vote", requestVote)
	node.On("vote", vote)
	node.On("append_entries", appendEntries)
	node.On("appended", appended)
	node.On("say", say)
	node.On("history", history)
	node.Every(heartbeatSeconds, beat)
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

// Election (§5.2): a node that receives no heartbeats becomes a candidate.

// restore loads the last ballot, so that a restarted node cannot vote twice in one term.
func restore() {
	for _, ballot := range ballots.Records() {
		currentTerm, votedFor = ballot.Term, ballot.VotedFor
	}
}

// setBallot logs the ballot. The library syncs it before any message of the same turn leaves.
func setBallot(term int, candidate string) {
	currentTerm, votedFor = term, candidate
	ballots.Append(Ballot{Term: term, VotedFor: candidate})
}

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
			matchIndex[peer] = 0
		}

		// TODO: Initialize the replication state for each follower. Make sure that entries from
		// earlier terms get committed, even if no client sends another request.
		beat() // at once, before another node times out
	}
}

// Log replication: the leader sends new entries to the followers.

// beat sends the leader's heartbeat, which prevents elections and carries the commit index.
func beat() {
	tell([]Entry{})
}

func tell(entries []Entry) {
	// TODO: Each entry is sent only once. Send every follower the entries that it lacks, with
	// "prev_log_index" and "prev_log_term".
	if role == "leader" {
		for _, peer := range node.Peers {
			node.Send(peer, squall.Body{
				"type":          "append_entries",
				"term":          currentTerm,
				"entries":       entries,
				"leader_commit": commitIndex,
			})
		}
	}
}

func appendEntries(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	if term != currentTerm {
		return // from a deposed leader
	}
	role, leader = "follower", msg.Src
	resetElectionTimer()

	// TODO: Accept the entries only if the previous entry matches, and resolve any conflict. Report
	// "success" and the match index in the response.
	entries := squall.Get[[]Entry](msg, "entries")
	log = append(log, entries...) // do they get the same indexes as in the leader's log?
	commit(min(squall.Get[int](msg, "leader_commit"), lastIndex()))
	node.Send(msg.Src, squall.Body{"type": "appended", "term": currentTerm, "index": lastIndex()})
}

func appended(msg *squall.Message) {
	term := squall.Get[int](msg, "term")
	seeTerm(term)
	if role == "leader" && term == currentTerm {
		// TODO: Handle a rejection, so that a follower with a different log catches up.
		matchIndex[msg.Src] = max(matchIndex[msg.Src], squall.Get[int](msg, "index"))
		advanceCommitIndex()
	}
}

// advanceCommitIndex commits the last entry that a majority has.
func advanceCommitIndex() {
	indexes := []int{lastIndex()}
	for _, peer := range node.Peers {
		indexes = append(indexes, matchIndex[peer])
	}
	sort.Ints(indexes)

	// TODO: A majority is not always enough (figure 8). Commit only when it is safe.
	commit(min(lastIndex(), indexes[len(indexes)-majority()]))
}

// Clients: a request becomes an entry, and gets its response once the entry is committed.

func say(msg *squall.Message) {
	said := Said{
		Type: msg.Type(),
		Room: squall.Get[string](msg, "room"),
		User: squall.Get[string](msg, "user"),
		Text: squall.Get[any](msg, "text"),
		ID:   squall.Get[string](msg, "id"),
	}
	if role != "leader" {
		forward(msg)
		return
	}
	entry := Entry{Term: currentTerm, Said: said}
	log = append(log, entry)
	waiting[EntryID{lastIndex(), currentTerm}] = msg
	tell([]Entry{entry})
	advanceCommitIndex() // a single node is its own majority
}

// forward passes a request to the leader, and the leader's response to the client.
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
		if entry.Said.Type == "" {
			continue // a no-op
		}
		sequence := apply(entry.Said)

		id := EntryID{lastApplied, entry.Term}
		if client, ok := waiting[id]; ok {
			delete(waiting, id)
			node.Reply(client, squall.Body{"type": "say_ok", "sequence": sequence})
		}
	}
}

// apply adds a message to its room, unless it is a retry, and returns its sequence number.
func apply(said Said) int {
	id := MessageID{said.User, said.ID}
	if _, ok := sequences[id]; !ok {
		sequences[id] = len(rooms[said.Room]) + 1
		rooms[said.Room] = append(rooms[said.Room], [3]any{sequences[id], said.User, said.Text})
	}
	return sequences[id]
}

// history is served by any node. The response may be stale, but has only committed messages.
func history(msg *squall.Message) {
	room := rooms[squall.Get[string](msg, "room")]
	since, limit := squall.Get[int](msg, "since"), squall.Get[int](msg, "limit")
	messages := [][3]any{}
	for i := since; i < len(room) && len(messages) < limit; i++ {
		messages = append(messages, room[i])
	}
	node.Reply(msg, squall.Body{"type": "history_ok", "messages": messages})
}
