package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"server/cluster"
)

const (
	defaultPort     = "6380"
	defaultLogBytes = "4194304"
)

// A Config holds the settings from the environment.
type Config struct {
	cluster.Config
	Shards   []*Shard
	Home     *Shard            // The shard of this node.
	Owners   [slotCount]*Shard // The first owner of each slot.
	LogBytes int
}

// A Shard is a group of nodes that replicate the same keys.
type Shard struct {
	Name    string
	Members []string // The first members. The shard's log has the current ones.
	Nodes   []string // The first members and the spares.
}

// LoadConfig reads the environment.
func LoadConfig() (*Config, error) {
	node, err := cluster.LoadConfig(defaultPort)
	if err != nil {
		return nil, err
	}
	c := &Config{Config: node}

	if err := c.parseShards(cluster.Getenv("SHARDS", "a="+strings.Join(c.Names, ","))); err != nil {
		return nil, fmt.Errorf("SHARDS: %w", err)
	}
	allSlots := fmt.Sprintf("0-%d=%s", slotCount-1, c.Shards[0].Name)
	if err := c.parseSlots(cluster.Getenv("SLOTS", allSlots)); err != nil {
		return nil, fmt.Errorf("SLOTS: %w", err)
	}
	if err := c.parseSpares(cluster.Getenv("SPARES", "")); err != nil {
		return nil, fmt.Errorf("SPARES: %w", err)
	}
	if c.LogBytes, err = strconv.Atoi(cluster.Getenv("LOG_BYTES", defaultLogBytes)); err != nil {
		return nil, fmt.Errorf("LOG_BYTES: %w", err)
	}

	for _, shard := range c.Shards {
		if slices.Contains(shard.Nodes, c.ID) {
			c.Home = shard
			return c, nil
		}
	}
	return nil, fmt.Errorf("no shard lists this node, %s", c.ID)
}

// Shard returns the shard with this name, or nil.
func (c *Config) Shard(name string) *Shard {
	for _, shard := range c.Shards {
		if shard.Name == name {
			return shard
		}
	}
	return nil
}

// parseShards parses a text such as "a=n1,n2 b=n3".
func (c *Config) parseShards(text string) error {
	for _, field := range strings.Fields(text) {
		name, members, err := c.parseGroup(field)
		if err != nil {
			return err
		}
		nodes := slices.Clone(members)
		c.Shards = append(c.Shards, &Shard{Name: name, Members: members, Nodes: nodes})
	}

	if len(c.Shards) == 0 {
		return errors.New("expected at least one shard")
	}
	return nil
}

// parseSpares parses a text such as "a=n4,n5 b=n6".
func (c *Config) parseSpares(text string) error {
	for _, field := range strings.Fields(text) {
		name, spares, err := c.parseGroup(field)
		if err != nil {
			return err
		}
		shard := c.Shard(name)
		if shard == nil {
			return fmt.Errorf("unknown shard %s", name)
		}
		shard.Nodes = append(shard.Nodes, spares...)
	}
	return nil
}

func (c *Config) parseGroup(field string) (shard string, nodes []string, err error) {
	shard, list, _ := strings.Cut(field, "=")
	nodes = strings.Split(list, ",")
	for _, name := range nodes {
		if !slices.Contains(c.Names, name) {
			return "", nil, fmt.Errorf("%q names a node that is not in PEERS", field)
		}
	}
	return shard, nodes, nil
}

// parseSlots parses a text such as "0-8191=a 8192-16383=b".
func (c *Config) parseSlots(text string) error {
	for _, field := range strings.Fields(text) {
		bounds, name, _ := strings.Cut(field, "=")
		first, last, _ := strings.Cut(bounds, "-")
		slots, ok := parseSlotRange(first, last)
		shard := c.Shard(name)
		if !ok || shard == nil {
			return fmt.Errorf("expected FIRST-LAST=SHARD, found %q", field)
		}

		for slot := slots.First; slot <= slots.Last; slot++ {
			c.Owners[slot] = shard
		}
	}

	for slot, owner := range c.Owners {
		if owner == nil {
			return fmt.Errorf("no shard owns slot %d", slot)
		}
	}
	return nil
}
