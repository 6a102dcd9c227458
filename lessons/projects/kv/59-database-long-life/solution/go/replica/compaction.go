// Log compaction (§7): a snapshot of the state machine replaces the entries that it reflects.

package replica

import (
	"log"
	"slices"

	"server/disk"
)

// A Snapshot holds the effect of all entries up to LastIndex.
type Snapshot struct {
	LastIndex uint64   `json:"lastIndex"`
	LastTerm  uint64   `json:"lastTerm"`
	Members   []string `json:"members"` // The configuration at LastIndex.
	Data      []byte   `json:"data"`
}

// compactIfDue takes a snapshot once enough of the file is obsolete.
func (n *Node) compactIfDue() {
	// Deleting keys makes part of the snapshot obsolete too.
	size := n.machine.Size()
	obsolete := n.log.entryBytes
	if size < n.snapshotSize {
		obsolete += n.snapshotSize - size
	}

	// A snapshot writes the whole state, so a large state gets a longer log. That keeps the average
	// cost of a write constant.
	if obsolete < n.config.LogBytes || obsolete < size/2 {
		return
	}

	data, err := n.machine.Snapshot()
	if err != nil {
		log.Fatalf("cannot take a snapshot: %v", err)
	}
	n.log.compact(&Snapshot{
		LastIndex: n.commitIndex,
		LastTerm:  n.log.at(n.commitIndex).Term,
		Members:   n.log.membersAt(n.commitIndex),
		Data:      data,
	})
	n.snapshotSize = size
}

// restore puts the state machine into the state of a snapshot.
func (n *Node) restore(snapshot *Snapshot) error {
	if snapshot.LastIndex == 0 {
		return nil
	}
	if err := n.machine.Restore(snapshot.Data); err != nil {
		return err
	}

	n.commitIndex = snapshot.LastIndex
	n.snapshotSize = n.machine.Size()
	return nil
}

// compact durably replaces the start of the log with a newer snapshot.
func (l *Log) compact(snapshot *Snapshot) {
	if l.has(snapshot.LastIndex, snapshot.LastTerm) {
		// The later entries may have been acknowledged, so they stay. Those since the previous
		// snapshot stay in memory, for followers that are only slightly behind.
		l.entries = slices.Clone(l.entries[l.snapshot.LastIndex-l.baseIndex():])
		l.snapshot = snapshot
		for len(l.changes) > 0 && l.changes[0].Index <= snapshot.LastIndex {
			l.changes = l.changes[1:]
		}
	} else {
		l.reset(snapshot)
	}

	rest := encodeEntries(l.entries[snapshot.LastIndex-l.baseIndex()+1:])
	l.entryBytes = 0
	for _, encoded := range rest {
		l.entryBytes += len(encoded)
	}

	// The snapshot and the entries share a file, so a single rename replaces both.
	records := append([][]byte{mustMarshal(record{Snapshot: snapshot})}, rest...)
	l.journal.Close()
	journal, err := disk.CreateJournal(l.path, records)
	if err != nil {
		log.Fatalf("cannot write a snapshot: %v", err)
	}
	l.journal = journal
}

// reset makes a snapshot the whole log, in memory.
func (l *Log) reset(snapshot *Snapshot) {
	l.snapshot = snapshot
	l.entries = []Entry{{Index: snapshot.LastIndex, Term: snapshot.LastTerm}}
	l.changes = nil
}
