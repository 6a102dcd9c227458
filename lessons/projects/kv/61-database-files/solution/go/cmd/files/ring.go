package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"server/cluster"
)

const (
	// copies is the number of servers that store each chunk.
	copies = 2
	// callTimeout limits the wait for one server. After it, the next one is tried.
	callTimeout = 1500 * time.Millisecond
	// suspectTime is the time after a failed call during which a server is tried last.
	suspectTime = 5 * time.Second
	// chunkTimeout limits the retries of storing or fetching one chunk.
	chunkTimeout = 4 * time.Second
)

// A Ring stores chunks on the file servers. A chunk belongs on the server at its position and on
// the next one. While one of those is unavailable, the servers after them stand in.
type Ring struct {
	self  string
	names []string // Sorted, so that the order of PEERS does not matter.
	peers cluster.Peers
	local *ChunkStore

	mu       sync.Mutex           // Guards failedAt.
	failedAt map[string]time.Time // For each server whose latest call has failed.
}

// NewRing returns a ring that uses local for this server's chunks.
func NewRing(config cluster.Config, local *ChunkStore) *Ring {
	names := slices.Clone(config.Names)
	slices.Sort(names)
	return &Ring{
		self:     config.ID,
		names:    names,
		peers:    cluster.NewPeers(config),
		local:    local,
		failedAt: make(map[string]time.Time),
	}
}

// RandomPosition returns the position for the first chunk of a file.
func (r *Ring) RandomPosition() int {
	return rand.IntN(len(r.names))
}

// NextPosition returns the position that follows another one.
func (r *Ring) NextPosition(position int) int {
	return (position + 1) % len(r.names)
}

// Store returns once the chunk is on the disks of two different servers.
func (r *Ring) Store(ctx context.Context, chunk Chunk) error {
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()

	var backoff cluster.Backoff
	stored := make(map[string]bool)
	for {
		for _, name := range r.healthyFirst(chunk.ID) {
			if !stored[name] && r.put(name, chunk) == nil {
				stored[name] = true
			}
			if len(stored) == copies {
				return nil
			}
		}
		if !backoff.Wait(ctx) {
			return fmt.Errorf("fewer than %d servers have stored chunk %s", copies, chunk.ID)
		}
	}
}

// Fetch returns the data of the first intact copy that it finds.
func (r *Ring) Fetch(ctx context.Context, id ChunkID) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()

	var backoff cluster.Backoff
	for {
		for _, name := range r.healthyFirst(id) {
			if data := r.get(name, id); data != nil {
				return data, nil
			}
		}
		if !backoff.Wait(ctx) {
			return nil, fmt.Errorf("no server has returned an intact copy of chunk %s", id)
		}
	}
}

// order returns all servers, starting at the chunk's position.
func (r *Ring) order(id ChunkID) []string {
	position := id.position()
	names := make([]string, len(r.names))
	for i := range names {
		names[i] = r.names[(position+i)%len(names)]
	}
	return names
}

// healthyFirst is like order, but spares most chunks the wait for a server that has just failed.
func (r *Ring) healthyFirst(id ChunkID) []string {
	r.mu.Lock()
	defer r.mu.Unlock()

	var healthy, suspect []string
	for _, name := range r.order(id) {
		if time.Since(r.failedAt[name]) < suspectTime {
			suspect = append(suspect, name)
		} else {
			healthy = append(healthy, name)
		}
	}
	return append(healthy, suspect...)
}

func (r *Ring) put(name string, chunk Chunk) error {
	if name == r.self {
		return r.local.Put(chunk)
	}
	var stored bool
	return r.call(name, methodPut, chunk, &stored)
}

// get returns nil unless the server returns an intact copy.
func (r *Ring) get(name string, id ChunkID) []byte {
	if name == r.self {
		return r.local.Get(id)
	}

	// Checking again here also catches damage on the way.
	chunk := Chunk{ID: id}
	if err := r.call(name, methodGet, id, &chunk.Data); err != nil || !chunk.isIntact() {
		return nil
	}
	return chunk.Data
}

// call ignores the client's deadline, so that only the server can cause a timeout.
func (r *Ring) call(name, method string, params, result any) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	err := r.peers.Call(ctx, name, method, params, result)

	r.mu.Lock()
	defer r.mu.Unlock()

	if err != nil {
		r.failedAt[name] = time.Now()
	} else {
		delete(r.failedAt, name)
	}
	return err
}
