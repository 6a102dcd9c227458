// Membership changes, one server at a time (thesis §4). Any majority of one configuration then
// overlaps any majority of the next.

package replica

import (
	"context"
	"errors"
	"slices"
)

// ErrLastMember means that a removal would leave no member.
var ErrLastMember = errors.New("cannot remove the last member")

// Members returns the committed configuration. It fails with ErrUnavailable.
func (n *Node) Members(ctx context.Context) ([]string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if err := n.confirmLeadership(ctx); err != nil {
		return nil, err
	}
	return n.log.membersAt(n.commitIndex), nil
}

// AddMember returns once the node is a member. It fails with ErrUnavailable or ErrUnknown.
func (n *Node) AddMember(ctx context.Context, name string) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	lead, err := n.beginChange(ctx)
	if err != nil {
		return err
	}
	defer n.endChange(lead)

	if slices.Contains(n.members(), name) {
		return nil
	}

	// The node catches up before it counts, or it could stall every commit (thesis §4.2.1). If that
	// takes too long, it keeps the entries that it has received for the next attempt.
	n.addFollower(name)
	joiner := lead.followers[name]
	goal := n.commitIndex
	caughtUp := n.await(ctx, func() bool {
		return n.leadership != lead || joiner.matchIndex >= goal
	})
	if !caughtUp || n.leadership != lead {
		return ErrUnavailable
	}

	return n.changeMembers(ctx, append([]string{name}, n.members()...))
}

// RemoveMember returns once the node is not a member. It fails with ErrLastMember, ErrUnavailable
// or ErrUnknown.
func (n *Node) RemoveMember(ctx context.Context, name string) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	lead, err := n.beginChange(ctx)
	if err != nil {
		return err
	}
	defer n.endChange(lead)

	var rest []string
	for _, member := range n.members() {
		if member != name {
			rest = append(rest, member)
		}
	}
	if len(rest) == len(n.members()) {
		return nil
	}
	if len(rest) == 0 {
		return ErrLastMember
	}
	return n.changeMembers(ctx, rest)
}

// beginChange gives the caller the right to change the members, until it calls endChange.
func (n *Node) beginChange(ctx context.Context) (*leadership, error) {
	// This also waits for the leader's first entry to commit. Before that, a change that an earlier
	// leader has left on another node could still win.
	if err := n.confirmLeadership(ctx); err != nil {
		return nil, err
	}

	// The previous change must be committed, or the majorities might not overlap.
	lead := n.leadership
	if lead.changing || n.log.lastChange() > n.commitIndex {
		return nil, ErrUnavailable
	}
	lead.changing = true
	return lead, nil
}

// endChange stops the replication to nodes that have been removed, or have failed to join.
func (n *Node) endChange(lead *leadership) {
	lead.changing = false
	for name := range lead.followers {
		if !slices.Contains(n.members(), name) {
			delete(lead.followers, name)
		}
	}
}

// changeMembers appends a configuration, and waits until it is committed.
func (n *Node) changeMembers(ctx context.Context, members []string) error {
	entry := Entry{Index: n.log.lastIndex() + 1, Term: n.currentTerm, Members: members}
	done := make(chan outcome, 1)
	n.leadership.waiting[entry.Index] = done
	n.appendAsLeader(entry)

	if !n.await(ctx, func() bool { return len(done) > 0 }) {
		return ErrUnknown
	}
	return (<-done).err
}

// members returns the latest configuration, which applies even before it is committed.
func (n *Node) members() []string {
	return n.log.membersAt(n.log.lastIndex())
}

// mayLead reports whether this node is a member, or its removal is not known to be committed. Until
// then, it may be the only node whose log can win an election.
func (n *Node) mayLead() bool {
	return slices.Contains(n.members(), n.config.ID) ||
		slices.Contains(n.log.membersAt(n.commitIndex), n.config.ID)
}

// membersAt returns the configuration at an index, which must not precede the snapshot.
func (l *Log) membersAt(index uint64) []string {
	for i := len(l.changes) - 1; i >= 0; i-- {
		if l.changes[i].Index <= index {
			return l.changes[i].Members
		}
	}
	return l.snapshot.Members
}

// lastChange returns the index of the latest configuration after the snapshot, or 0.
func (l *Log) lastChange() uint64 {
	if len(l.changes) == 0 {
		return 0
	}
	return l.changes[len(l.changes)-1].Index
}
