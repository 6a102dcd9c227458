// A Raft node for lin-kv whose leader removes unresponsive voters and adds responsive nodes, one
// at a time. Non-voters also receive the log. All requests, including reads, go through the log.
// Section numbers refer to Ongaro's dissertation.
//
// It is correct without an argument. An argument selects one of the bugs in bugs.toml.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"sort"

	"node/squall"
)

const (
	heartbeatInterval = 0.1 // seconds
	electionTimeout   = 0.3 // seconds; each timeout is between this and twice this
	removalTimeout    = 0.5 // seconds without a response
	forwardTimeout    = 1.0 // seconds
	minVoters         = 3   // a configuration of this size keeps its unresponsive voters
	maxBatch          = 32  // entries per message; the rest follow in later messages
)

// bugs records which bug is selected.
var bugs = map[string]bool{
	"change-before-own-commit":     false,
	"truncated-configuration-kept": false,
	"initial-voters-after-restart": false,
}

// command is a client's request. Keys and values are JSON text.
type command struct{ ID, Kind, Key, From, Value string }

// entry holds a command, a configuration or, at the start of a term, neither.
type entry struct {
	Term    int
	Command *command `json:",omitempty"`
	Voters  []string `json:",omitempty"`
}

// record is an atomic update of the persistent state. Entries replaces the log from Index on.
type record struct {
	Term, Index int
	Vote        string
	Entries     []entry
}

// progress is the leader's view of a peer.
type progress struct {
	next, match int
	lastContact float64
}

type raft struct {
	*squall.Node
	journal *squall.DurableLog[record]

	term   int
	vote   string
	log    []entry // entry 0 holds the initial configuration
	commit int

	// The latest configuration in the log applies, even if it is uncommitted (section 4.1).
	voters      []string
	configIndex int

	leader   string
	timer    *squall.Timer
	votes    map[string]bool // nil unless this node is a candidate
	progress map[string]*progress
	waiting  map[int]*squall.Message // the requests of this term, by index

	values  map[string]string
	results map[string]squall.Body // by command ID
}

func main() {
	if len(os.Args) > 1 {
		if _, known := bugs[os.Args[1]]; !known {
			squall.Log("unknown bug", os.Args[1])
			os.Exit(1)
		}
		bugs[os.Args[1]] = true
	}
	r := &raft{Node: squall.New(), values: map[string]string{}, results: map[string]squall.Body{}}
	r.On("init", r.onInit)
	r.On("request_vote", r.onRequestVote)
	r.On("vote", r.onVote)
	r.On("append", r.onAppend)
	r.On("appended", r.onAppended)
	r.On("forward", r.onForward)
	for _, kind := range []string{"read", "write", "cas"} {
		r.On(kind, r.onRequest)
	}
	r.Run()
}

func (r *raft) last() int      { return len(r.log) - 1 }
func (r *raft) lastTerm() int  { return r.log[r.last()].Term }
func (r *raft) isLeader() bool { return r.leader == r.ID }

func (r *raft) send(peer, kind string, body squall.Body) {
	body["type"], body["term"] = kind, r.term
	r.Send(peer, body)
}

// Persistence. The library syncs the journal before any message leaves.

func (r *raft) onInit(*squall.Message) {
	r.voters = r.IDs
	r.log = []entry{{Voters: r.IDs}}
	r.journal = squall.OpenLog[record](r.Node, "journal")
	for _, saved := range r.journal.Records() {
		r.term, r.vote = saved.Term, saved.Vote
		r.log = append(r.log[:saved.Index], saved.Entries...)
	}
	if !bugs["initial-voters-after-restart"] {
		r.loadConfiguration(0)
	}
	r.resetTimer()
}

func (r *raft) setBallot(term int, vote string) {
	r.term, r.vote = term, vote
	r.journal.Append(record{Term: term, Vote: vote, Index: len(r.log)})
}

func (r *raft) setTail(index int, entries ...entry) {
	r.log = append(r.log[:index], entries...)
	r.journal.Append(record{Term: r.term, Vote: r.vote, Index: index, Entries: entries})
	if index <= r.configIndex && !bugs["truncated-configuration-kept"] {
		r.loadConfiguration(0)
	} else {
		r.loadConfiguration(index)
	}
}

// Membership (chapter 4).

// loadConfiguration adopts the latest configuration at or after an index, if there is one.
func (r *raft) loadConfiguration(from int) {
	for index := r.last(); index >= from; index-- {
		if voters := r.log[index].Voters; voters != nil {
			r.voters, r.configIndex = voters, index
			return
		}
	}
}

func (r *raft) votersExcept(id string) (others []string) {
	for _, voter := range r.voters {
		if voter != id {
			others = append(others, voter)
		}
	}
	return others
}

func (r *raft) isVoter(id string) bool { return len(r.votersExcept(id)) < len(r.voters) }
func (r *raft) quorum() int            { return len(r.voters)/2 + 1 }

// reconfigure adds or removes at most one voter. The leader never removes itself.
func (r *raft) reconfigure() {
	if r.configIndex > r.commit {
		return
	}
	// A commit in this term rules out competing configurations from earlier terms.
	if r.log[r.commit].Term != r.term && !bugs["change-before-own-commit"] {
		return
	}
	for _, peer := range r.Peers {
		responsive := r.Now()-r.progress[peer].lastContact < removalTimeout
		others := r.votersExcept(peer)
		if r.isVoter(peer) && !responsive && len(others) >= minVoters {
			r.setTail(len(r.log), entry{Term: r.term, Voters: others})
			return
		}
		// A node must catch up with the current configuration before it can vote.
		if !r.isVoter(peer) && responsive && r.progress[peer].match >= r.configIndex {
			r.setTail(len(r.log), entry{Term: r.term, Voters: append(others, peer)})
			return
		}
	}
}

// Elections (section 3.4).

func (r *raft) resetTimer() {
	if r.timer != nil {
		r.timer.Cancel()
	}
	if r.isLeader() {
		r.timer = r.After(heartbeatInterval, r.heartbeat)
	} else {
		r.timer = r.After(electionTimeout*(1+r.Random.Float64()), r.campaign)
	}
}

// observe adopts a newer term, and reports whether the message belongs to the current term.
func (r *raft) observe(msg *squall.Message) bool {
	term := squall.Get[int](msg, "term")
	if term > r.term {
		wasLeader := r.isLeader()
		r.setBallot(term, "")
		r.leader, r.votes = "", nil
		if wasLeader {
			r.resetTimer()
			for index := r.commit + 1; index <= r.last(); index++ {
				r.respond(index, failure(squall.Timeout, "no longer the leader"))
			}
		}
	}
	return term == r.term
}

func (r *raft) campaign() {
	r.leader = ""
	r.resetTimer()
	if !r.isVoter(r.ID) {
		return
	}
	r.setBallot(r.term+1, r.ID)
	r.votes = map[string]bool{}
	for _, peer := range r.votersExcept(r.ID) {
		r.send(peer, "request_vote", squall.Body{"last": r.last(), "last_term": r.lastTerm()})
	}
	r.countVote(r.ID)
}

// onRequestVote ignores this node's configuration, which may be outdated (section 4.1).
func (r *raft) onRequestVote(msg *squall.Message) {
	last := squall.Get[int](msg, "last")
	lastTerm := squall.Get[int](msg, "last_term")
	upToDate := lastTerm > r.lastTerm() || lastTerm == r.lastTerm() && last >= r.last()
	granted := r.observe(msg) && upToDate && (r.vote == "" || r.vote == msg.Src)
	if granted {
		r.setBallot(r.term, msg.Src)
		r.resetTimer()
	}
	r.send(msg.Src, "vote", squall.Body{"granted": granted})
}

func (r *raft) onVote(msg *squall.Message) {
	if r.observe(msg) && r.votes != nil && squall.Get[bool](msg, "granted") {
		r.countVote(msg.Src)
	}
}

func (r *raft) countVote(voter string) {
	r.votes[voter] = true
	if len(r.votes) < r.quorum() {
		return
	}
	r.leader, r.votes = r.ID, nil
	r.waiting = map[int]*squall.Message{}
	r.progress = map[string]*progress{}
	for _, peer := range r.Peers {
		r.progress[peer] = &progress{next: len(r.log), lastContact: r.Now()}
	}
	r.setTail(len(r.log), entry{Term: r.term})
	r.heartbeat()
}

// Replication (section 3.5).

func (r *raft) heartbeat() {
	r.resetTimer()
	r.reconfigure()
	r.broadcast()
}

func (r *raft) broadcast() {
	r.advanceCommit()
	for _, peer := range r.Peers {
		r.replicate(peer)
	}
}

func (r *raft) replicate(peer string) {
	prev := r.progress[peer].next - 1
	entries := r.log[prev+1:]
	if len(entries) > maxBatch {
		entries = entries[:maxBatch]
	}
	r.send(peer, "append", squall.Body{
		"prev": prev, "prev_term": r.log[prev].Term, "entries": entries, "commit": r.commit,
	})
}

func (r *raft) onAppend(msg *squall.Message) {
	isCurrent := r.observe(msg)
	if isCurrent {
		r.leader, r.votes = msg.Src, nil
		r.resetTimer()
	}
	prev := squall.Get[int](msg, "prev")
	if !isCurrent || prev > r.last() || r.log[prev].Term != squall.Get[int](msg, "prev_term") {
		r.send(msg.Src, "appended", squall.Body{"ok": false, "index": r.commit})
		return
	}
	entries := squall.Get[[]entry](msg, "entries")
	for offset, received := range entries {
		if index := prev + 1 + offset; index > r.last() || r.log[index].Term != received.Term {
			r.setTail(index, entries[offset:]...)
			break
		}
	}
	end := prev + len(entries)
	commit := squall.Get[int](msg, "commit")
	if commit > end {
		commit = end
	}
	r.apply(commit)
	r.send(msg.Src, "appended", squall.Body{"ok": true, "index": end})
}

func (r *raft) onAppended(msg *squall.Message) {
	if !r.observe(msg) || !r.isLeader() {
		return
	}
	peer := r.progress[msg.Src]
	peer.lastContact = r.Now()
	index := squall.Get[int](msg, "index")
	ok := squall.Get[bool](msg, "ok")
	if ok && index > peer.match {
		peer.match, peer.next = index, index+1
		r.advanceCommit()
		if r.last()-index >= maxBatch {
			r.replicate(msg.Src)
		}
	} else if !ok && peer.match == 0 && index+1 < peer.next { // after a match, rejections are stale
		peer.next = index + 1
		r.replicate(msg.Src)
	}
}

func (r *raft) advanceCommit() {
	matches := []int{r.last()}
	for _, peer := range r.votersExcept(r.ID) {
		matches = append(matches, r.progress[peer].match)
	}
	sort.Ints(matches)
	if index := matches[len(matches)-r.quorum()]; r.log[index].Term == r.term {
		r.apply(index)
	}
}

// Clients (chapter 6).

func (r *raft) onRequest(msg *squall.Message) {
	field := func(name string) string { return string(squall.Get[json.RawMessage](msg, name)) }
	cmd := &command{ID: fmt.Sprint(msg.Src, "/", field("msg_id")), Kind: msg.Type()}
	cmd.Key = field("key")
	switch cmd.Kind {
	case "write":
		cmd.Value = field("value")
	case "cas":
		cmd.From, cmd.Value = field("from"), field("to")
	}
	switch r.leader {
	case r.ID:
		r.propose(msg, cmd)
	case "":
		r.Reply(msg, failure(squall.TemporarilyUnavailable, "no leader"))
	default:
		body := squall.Body{"type": "forward", "command": cmd}
		r.RPC(r.leader, body, forwardTimeout, func(response *squall.Message, err error) {
			if err != nil {
				panic(err) // the library sends the error to the client
			}
			r.Reply(msg, response.Body)
		})
	}
}

func (r *raft) onForward(msg *squall.Message) {
	if !r.isLeader() {
		// The outcome is unknown, because another copy of the request may have taken effect.
		r.Reply(msg, failure(squall.Timeout, "not the leader"))
		return
	}
	r.propose(msg, squall.Get[*command](msg, "command"))
}

func (r *raft) propose(request *squall.Message, cmd *command) {
	r.setTail(len(r.log), entry{Term: r.term, Command: cmd})
	r.waiting[r.last()] = request
	r.broadcast()
}

func (r *raft) respond(index int, body squall.Body) {
	if request := r.waiting[index]; request != nil {
		delete(r.waiting, index)
		r.Reply(request, body)
	}
}

func (r *raft) apply(upto int) {
	for r.commit < upto {
		r.commit++
		if cmd := r.log[r.commit].Command; cmd != nil {
			if r.results[cmd.ID] == nil {
				r.results[cmd.ID] = r.execute(cmd)
			}
			r.respond(r.commit, r.results[cmd.ID])
		}
	}
}

func (r *raft) execute(cmd *command) squall.Body {
	value, exists := r.values[cmd.Key]
	switch {
	case cmd.Kind != "write" && !exists:
		return failure(squall.KeyDoesNotExist, "no such key")
	case cmd.Kind == "read":
		return squall.Body{"type": "read_ok", "value": json.RawMessage(value)}
	case cmd.Kind == "cas" && value != cmd.From:
		return failure(squall.PreconditionFailed, "the value differs")
	}
	r.values[cmd.Key] = cmd.Value
	return squall.Body{"type": cmd.Kind + "_ok"}
}

func failure(code int, text string) squall.Body {
	return (&squall.Error{Code: code, Text: text}).Body()
}
