// The command ONCE: the state machine records each client's latest reply.

package main

import (
	"cmp"
	"context"
	"slices"
	"strconv"
)

const (
	clientBytesMax = 64
	// Beyond sessionsMax, only the sessionsKept most recently used sessions stay. Time plays no
	// part, because the members' clocks differ.
	sessionsMax  = 50_000
	sessionsKept = 40_000
)

// A RequestID identifies a command across its retries.
type RequestID struct {
	Client []byte `json:"client"`
	Number uint64 `json:"number"`
}

// A Session holds the latest command of a client that this shard knows of.
type Session struct {
	RequestID
	Reply []byte `json:"reply"`
	Used  uint64 `json:"-"` // The table's Clock at the session's latest change.
}

// A SessionTable is part of the replicated state, so it survives failovers and restarts.
type SessionTable struct {
	ByClient map[string]Session
	Clock    uint64 // Counts the changes.
}

// NewSessionTable returns an empty table.
func NewSessionTable() *SessionTable {
	return &SessionTable{ByClient: make(map[string]Session)}
}

func (d *Database) once(ctx context.Context, client, numberText string, command Command) []byte {
	number, err := strconv.ParseUint(numberText, 10, 64)
	if err != nil || number == 0 || len(client) > clientBytesMax {
		return encodeError("invalid client or number")
	}

	id := RequestID{Client: []byte(client), Number: number}
	return d.router.Send(ctx, Operation{Command: command, Once: &id}).clientReply()
}

// executeOnce detects a retry as it is applied, because both attempts may already be in the log.
func (s *State) executeOnce(id RequestID, command Command) Result {
	latest := s.Sessions.ByClient[string(id.Client)]
	if id.Number == latest.Number {
		return done(latest.Reply)
	}
	if id.Number < latest.Number {
		// The client has moved on, and this command's reply is gone, if it ever had one.
		return done(Result{Status: statusUnknown}.clientReply())
	}

	reply := execute(s.Store, command)
	s.Sessions.record(Session{RequestID: id, Reply: reply})
	return done(reply)
}

// record stores a session, unless the table has a later command of that client.
func (t *SessionTable) record(session Session) {
	client := string(session.Client)
	if session.Number <= t.ByClient[client].Number {
		return
	}
	t.Clock++
	session.Used = t.Clock
	t.ByClient[client] = session

	if len(t.ByClient) > sessionsMax {
		sessions := t.oldestFirst()
		for _, expired := range sessions[:len(sessions)-sessionsKept] {
			delete(t.ByClient, string(expired.Client))
		}
	}
}

func (t *SessionTable) oldestFirst() []Session {
	sessions := make([]Session, 0, len(t.ByClient))
	for _, session := range t.ByClient {
		sessions = append(sessions, session)
	}
	slices.SortFunc(sessions, func(a, b Session) int { return cmp.Compare(a.Used, b.Used) })
	return sessions
}

func (s Session) size() int {
	return len(s.Client) + len(s.Reply)
}
