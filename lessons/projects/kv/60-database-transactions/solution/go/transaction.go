// The coordinator's side of two-phase commit. The node that receives a command coordinates it.

package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// finishTimeout limits the release of a transaction's locks. After it, recovery releases them.
const finishTimeout = 2 * time.Second

// A Body computes a transaction's writes and its reply from the values of its keys.
type Body func(values map[string]Value) (writes []Pair, reply []byte)

// transact runs a body atomically, and returns the encoded reply.
func (d *Database) transact(ctx context.Context, keys []string, body Body) []byte {
	transaction := newTransaction(keys)
	tryAgain := Result{Status: statusBusy}.clientReply()

	// Phase 1: lock and read every key. Only this node can commit, so until then it may give up.
	values, prepared := d.prepare(ctx, transaction)
	if !prepared {
		return tryAgain
	}
	writes, reply := body(values)

	// Even a read commits. That proves that recovery has not released any of its locks meanwhile.
	step := &Step{Transaction: transaction, Keys: transaction.Keys[:1], Writes: writes}
	decision := d.router.Send(ctx, Operation{Commit: step})
	if decision.Status == statusUnknown && len(writes) > 0 {
		// Only the primary lock can tell whether the writes must happen.
		go d.resolve(transaction)
		return decision.clientReply()
	}

	// Phase 2: carry out the decision. Keys stay locked until then, so nobody sees only one write.
	if !decision.Committed {
		d.finish(transaction, transaction.Keys, nil)
		return tryAgain
	}
	d.finish(transaction, transaction.Keys, writes)
	return reply
}

// newTransaction orders the keys. All transactions lock in this order, so none can deadlock.
func newTransaction(keys []string) Transaction {
	var distinct []string
	for _, key := range keys {
		if !slices.Contains(distinct, key) {
			distinct = append(distinct, key)
		}
	}

	// Sorting by slot lets one request lock all keys in a shard's range.
	slices.Sort(distinct)
	slices.SortStableFunc(distinct, func(a, b string) int {
		return cmp.Compare(keySlot(a), keySlot(b))
	})

	transaction := Transaction{ID: fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())}
	for _, key := range distinct {
		transaction.Keys = append(transaction.Keys, []byte(key))
	}
	return transaction
}

// prepare locks all keys, and returns their values. If it fails, it releases the locks.
func (d *Database) prepare(ctx context.Context, transaction Transaction) (map[string]Value, bool) {
	values := make(map[string]Value)
	for len(values) < len(transaction.Keys) {
		rest := transaction.Keys[len(values):]

		// The router never repeats this step, which could renew a lock that recovery has released.
		step := &Step{Transaction: transaction, Keys: rest}
		result := d.router.Send(ctx, Operation{Prepare: step})
		if result.Status != statusDone {
			locked := transaction.Keys[:len(values)]
			if result.Status == statusUnknown {
				locked = transaction.Keys
			}
			d.finish(transaction, locked, nil)
			return nil, false
		}

		for i, value := range result.Values {
			values[string(rest[i])] = value
		}
	}
	return values, true
}

// finish unlocks the keys, and applies the writes if the transaction has committed any.
func (d *Database) finish(transaction Transaction, keys [][]byte, writes []Pair) {
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()

	// The primary lock records the writes, so it must outlast all others.
	if len(writes) > 0 {
		keys = reversed(keys)
	}

	for len(keys) > 0 {
		step := &Step{Transaction: transaction, Keys: keys, Writes: writes}
		result := d.router.Send(ctx, Operation{Finish: step})
		if result.Status != statusDone {
			return
		}
		keys = keys[result.Finished:]
	}
}

func reversed(keys [][]byte) [][]byte {
	result := make([][]byte, len(keys))
	for i, key := range keys {
		result[len(keys)-1-i] = key
	}
	return result
}
