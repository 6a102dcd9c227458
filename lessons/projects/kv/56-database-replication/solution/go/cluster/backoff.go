package cluster

import (
	"context"
	"math/rand/v2"
	"time"
)

// The pause between attempts doubles from backoffMin to backoffMax, before jitter.
const (
	backoffMin = 4 * time.Millisecond
	backoffMax = 128 * time.Millisecond
)

// A Backoff spaces out the attempts of one task. Its zero value is ready to use.
type Backoff struct {
	pause time.Duration
}

// Wait pauses before the next attempt. It returns false if ctx is done first.
func (b *Backoff) Wait(ctx context.Context) bool {
	if b.pause == 0 {
		b.pause = backoffMin
	} else if b.pause < backoffMax {
		b.pause *= 2
	}

	timer := time.NewTimer(Jitter(b.pause))
	defer timer.Stop()

	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// Jitter returns a random duration between base and twice that.
func Jitter(base time.Duration) time.Duration {
	return base + rand.N(base)
}
