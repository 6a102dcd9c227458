// A select chooses at random when the success and end-of-stream channels are both ready.
// With FIXED=1, the end-of-stream case checks for success before it returns an error.
//
// Modeled on https://github.com/kubevirt/kubevirt/issues/17420

package flaky

import (
	"bufio"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
)

// waitForJob returns an error if the stream ends without a "completed" event.
func waitForJob(events io.Reader) error {
	completed := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		scanner := bufio.NewScanner(events)
		for scanner.Scan() {
			if scanner.Text() == "completed" {
				close(completed)
				return
			}
		}
	}()

	// The select usually blocks before either channel is closed, so the first close decides.
	select {
	case <-completed:
		return nil
	case <-ended:
		if os.Getenv("FIXED") == "1" {
			select {
			case <-completed:
				return nil
			default:
			}
		}
		return errors.New("the event stream ended before the job completed")
	}
}

func TestCompletedJobSucceeds(t *testing.T) {
	events := strings.NewReader("queued\nrunning\ncompleted\n")
	if err := waitForJob(events); err != nil {
		t.Fatal(err)
	}
}
