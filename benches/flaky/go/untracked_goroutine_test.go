// One goroutine is missing from the WaitGroup, so the assertion can precede its update.
// With FIXED=1, the WaitGroup counts every goroutine.
//
// Modeled on https://github.com/projectcalico/calico/pull/12034

package flaky

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// readiness records the components of a service that have started.
type readiness struct {
	components sync.Map
}

func (r *readiness) markReady(name string) {
	r.components.Store(name, true)
}

func (r *readiness) isReady(name string) bool {
	_, ready := r.components.Load(name)
	return ready
}

func TestAllComponentsBecomeReady(t *testing.T) {
	directory := t.TempDir()
	var status readiness
	var group sync.WaitGroup
	start := func(task func()) {
		group.Add(1)
		go func() {
			defer group.Done()
			task()
		}()
	}

	// The cache needs no I/O, so it is usually ready before the stores.
	if os.Getenv("FIXED") == "1" {
		start(func() { status.markReady("cache") })
	} else {
		go status.markReady("cache")
	}
	stores := []string{"index", "journal", "snapshots"}
	for _, name := range stores {
		name := name // Before Go 1.22, all iterations share one variable.
		start(func() {
			if err := os.Mkdir(filepath.Join(directory, name), 0o700); err != nil {
				t.Error(err)
				return
			}
			status.markReady(name)
		})
	}
	group.Wait()

	for _, name := range append(stores, "cache") {
		if !status.isReady(name) {
			t.Errorf("%s is not ready", name)
		}
	}
}
