package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"server/cluster"
	"server/rpc"
)

const (
	// forwardTimeout exceeds executeTimeout, so that a leader's own failure arrives in time.
	forwardTimeout = executeTimeout + 500*time.Millisecond
	// searchTimeout limits the wait for the nodes that are asked whether they lead.
	searchTimeout = time.Second
	// leaderLifetime is the time for which a response vouches for the leader and the connection.
	// After it, a new search precedes the next operation: a write into a dead connection would have
	// an unknown outcome, whereas a failed search has no effect.
	leaderLifetime = 500 * time.Millisecond
)

// A LeaderClient sends operations to the leader of one group of nodes. Several goroutines may use
// it at the same time.
type LeaderClient struct {
	self  string
	nodes []string // The nodes that may lead.
	peers cluster.Peers
	local *Executor

	mu      sync.Mutex // Guards the fields below.
	leader  string     // Empty if the leader is unknown.
	heardAt time.Time
}

// Attempt sends an operation at most once.
func (c *LeaderClient) Attempt(ctx context.Context, op Operation) Result {
	leader, found := c.findLeader(ctx)
	if !found {
		return Result{Status: statusUnavailable}
	}

	result := c.send(ctx, leader, op)
	if result.Status == statusUnavailable || result.Status == statusUnknown {
		c.remember("")
	} else {
		c.remember(leader)
	}
	return result
}

func (c *LeaderClient) send(ctx context.Context, leader string, op Operation) Result {
	if leader == c.self {
		return c.local.Execute(ctx, op)
	}

	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()

	var result Result
	err := c.peers.Call(ctx, leader, methodExecute, op, &result)
	switch {
	case err == nil:
		return result
	case errors.Is(err, rpc.ErrNotSent) || op.isRead():
		return Result{Status: statusUnavailable}
	default:
		return Result{Status: statusUnknown}
	}
}

func (c *LeaderClient) findLeader(ctx context.Context) (string, bool) {
	if slices.Contains(c.nodes, c.self) && c.local.node.IsLeader() {
		return c.self, true
	}
	if leader := c.recentLeader(); leader != "" {
		return leader, true
	}

	// All nodes are asked at once, so that unreachable ones cause no delay.
	answers := make(chan string, len(c.nodes))
	for _, name := range c.nodes {
		go func(name string) {
			if c.leads(name) {
				answers <- name
			} else {
				answers <- ""
			}
		}(name)
	}

	for range c.nodes {
		select {
		case leader := <-answers:
			if leader != "" {
				return leader, true
			}
		case <-ctx.Done():
			return "", false
		}
	}
	return "", false
}

func (c *LeaderClient) leads(name string) bool {
	if name == c.self {
		return c.local.Leads()
	}

	// The call outlives the search, so that its timeout can reveal a dead connection.
	ctx, cancel := context.WithTimeout(context.Background(), searchTimeout)
	defer cancel()

	var leads bool
	err := c.peers.Call(ctx, name, methodLeads, struct{}{}, &leads)
	return err == nil && leads
}

func (c *LeaderClient) recentLeader() string {
	c.mu.Lock()
	defer c.mu.Unlock()

	if time.Since(c.heardAt) > leaderLifetime {
		return ""
	}
	return c.leader
}

func (c *LeaderClient) remember(leader string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.leader = leader
	c.heardAt = time.Now()
}
