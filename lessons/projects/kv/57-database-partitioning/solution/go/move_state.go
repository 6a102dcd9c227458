// The state machine's side of moving slots.
//
// In one entry of its log, the source gives up the slots and packs their keys into its outbox. Its
// leader then delivers the parcels in order, and the last one makes the target the owner. So a slot
// never has two owners. A move is never undone, and a target never refuses a parcel, so moves in
// opposite directions cannot deadlock.

package main

import "slices"

const (
	// parcelBytes is the size at which a parcel is full. Its last item may exceed that.
	parcelBytes = 128 * 1024
	// itemBytes estimates the cost of encoding an item, in addition to its strings.
	itemBytes = 32
)

// A Move asks a shard to give those of the slots that it owns to the target.
type Move struct {
	Slots  SlotRange `json:"slots"`
	Target string    `json:"target"`
}

// A Parcel is one part of a move. It is never modified once it is in the outbox.
type Parcel struct {
	Source string `json:"source"`
	Target string `json:"target"`
	Number uint64 `json:"number"` // Increases across all moves of the source.
	Bytes  int    `json:"bytes"`  // The estimated size.

	Pairs []Pair      `json:"pairs,omitempty"`
	Slots []SlotRange `json:"slots,omitempty"` // Only in the last parcel of a move.
}

// A Pair is a key and its value.
type Pair struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// startMove requires an empty outbox.
func (s *State) startMove(source string, move Move) Result {
	ranges := s.Owned.Take(move.Slots)
	if len(ranges) == 0 {
		return done(nil)
	}
	var moving SlotSet
	moving.AddRanges(ranges)

	// pack returns a parcel with room for an item of this size.
	pack := func(size int) *Parcel {
		if len(s.Outbox) == 0 || s.Outbox[len(s.Outbox)-1].Bytes >= parcelBytes {
			s.LastParcel++
			next := Parcel{Source: source, Target: move.Target, Number: s.LastParcel}
			s.Outbox = append(s.Outbox, next)
		}
		parcel := &s.Outbox[len(s.Outbox)-1]
		parcel.Bytes += size + itemBytes
		return parcel
	}

	// The keys leave the store now. A later deletion could hit keys that have already moved back.
	for _, key := range keysInSlots(s.Store.Values, &moving) {
		value, _ := s.Store.Get(key)
		parcel := pack(len(key) + len(value))
		parcel.Pairs = append(parcel.Pairs, Pair{Key: []byte(key), Value: []byte(value)})
		s.Store.Delete(key)
	}

	pack(0).Slots = ranges
	return Result{Status: statusDone, LastParcel: s.LastParcel}
}

func (s *State) importParcel(parcel Parcel) Result {
	// A repeated parcel must not overwrite later changes, or bring back slots that have moved on.
	if parcel.Number <= s.Imported[parcel.Source] {
		return done(nil)
	}
	s.Imported[parcel.Source] = parcel.Number

	for _, pair := range parcel.Pairs {
		s.Store.Set(string(pair.Key), string(pair.Value))
	}
	s.Owned.AddRanges(parcel.Slots)
	return done(nil)
}

// dropParcels removes the parcels up to a number from the outbox.
func (s *State) dropParcels(number uint64) Result {
	for len(s.Outbox) > 0 && s.Outbox[0].Number <= number {
		s.Outbox[0] = Parcel{} // Lets the garbage collector free its contents.
		s.Outbox = s.Outbox[1:]
	}
	return done(nil)
}

// checkMove succeeds once the parcel with this number has been delivered.
func (s *State) checkMove(number uint64) Result {
	if len(s.Outbox) > 0 && s.Outbox[0].Number <= number {
		return Result{Status: statusBusy}
	}
	return done(nil)
}

// NextParcel returns the first parcel of the outbox, if there is one.
func (m *StateMachine) NextParcel() (Parcel, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if len(m.state.Outbox) == 0 {
		return Parcel{}, false
	}
	return m.state.Outbox[0], true
}

// keysInSlots sorts its result, because every member must pack the same parcels.
func keysInSlots[V any](items map[string]V, slots *SlotSet) []string {
	var keys []string
	for key := range items {
		if slots.Has(keySlot(key)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
