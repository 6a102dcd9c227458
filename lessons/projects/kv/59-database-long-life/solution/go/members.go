// The commands MEMBERS, ADDMEMBER and REMOVEMEMBER.

package main

import (
	"context"
	"errors"
	"slices"

	"server/replica"
)

// A MemberChange adds a node to a shard, or removes it.
type MemberChange struct {
	Name string `json:"name"`
	Add  bool   `json:"add"`
}

func (d *Database) members(ctx context.Context, shardName string) []byte {
	shard := d.config.Shard(shardName)
	if shard == nil {
		return encodeError("unknown shard")
	}
	return d.router.SendTo(ctx, shard, Operation{ListMembers: true}).clientReply()
}

func (d *Database) changeMember(ctx context.Context, shardName string, change MemberChange) []byte {
	shard := d.config.Shard(shardName)
	if shard == nil {
		return encodeError("unknown shard")
	}
	if !slices.Contains(shard.Nodes, change.Name) {
		return encodeError("neither SHARDS nor SPARES lists that node for the shard")
	}
	return d.router.SendTo(ctx, shard, Operation{ChangeMember: &change}).clientReply()
}

func (e *Executor) listMembers(ctx context.Context) Result {
	names, err := e.node.Members(ctx)
	if err != nil {
		return failure(err)
	}

	// A command has the same encoding as this reply: an array of bulk strings.
	return done(encodeCommand(names))
}

func (e *Executor) changeMember(ctx context.Context, change MemberChange) Result {
	var err error
	if change.Add {
		err = e.node.AddMember(ctx, change.Name)
	} else {
		err = e.node.RemoveMember(ctx, change.Name)
	}

	if errors.Is(err, replica.ErrLastMember) {
		return done(encodeError(err.Error()))
	}
	if err != nil {
		return failure(err)
	}
	return done(encodeStatus("OK"))
}
