// ABOUT
package main

import "node/squall"

type job struct {
	body                       any
	key, state                 string
	priority, failures         int
	attempts, token            int
	readyAt, leaseSeconds, end float64
}

func main() {
	node := squall.New()
	jobs := []*job{} // the id of a job is its place
	tokens := 0

	endAttempt := func(it *job) {
		it.failures++
		it.state = "waiting"
		if it.failures >= it.attempts {
			it.state = "dead"
		}
	}

	waiting := func() int {
		count := 0
		for _, it := range jobs {
			if it.state == "reserved" && it.end <= node.Now() {
				endAttempt(it) // its worker was too slow, or is gone
			}
			if it.state == "waiting" {
				count++
			}
		}
		return count
	}

	jobOf := func(msg *squall.Message) *job {
		waiting()
		it := jobs[squall.Get[int](msg, "id")]
		if it.state != "reserved" || it.token != squall.Get[int](msg, "token") {
			panic(&squall.Error{Code: squall.PreconditionFailed, Text: "the lease is over"})
		}
		return it
	}

	node.On("enqueue", func(msg *squall.Message) {
		key := squall.Get[string](msg, "key")
		for id, it := range jobs {
			if it.key == key {
				node.Reply(msg, squall.Body{"type": "enqueue_ok", "id": id})
				return
			}
		}
		if waiting() >= squall.Get[int](msg, "limit") {
			panic(&squall.Error{Code: squall.PreconditionFailed, Text: "the queue is full"})
		}
		jobs = append(jobs, &job{
			body: squall.Get[any](msg, "job"), key: key, state: "waiting",
			priority: squall.Get[int](msg, "priority"), attempts: squall.Get[int](msg, "attempts"),
			readyAt: node.Now() + squall.Get[float64](msg, "delay_ms")/1000,
		})
		node.Reply(msg, squall.Body{"type": "enqueue_ok", "id": len(jobs) - 1})
	})

	node.On("dequeue", func(msg *squall.Message) {
		waiting()
		best := -1
		for id, it := range jobs {
			isReady := it.state == "waiting" && it.readyAt <= node.Now()
			if isReady && (best < 0 || it.priority < jobs[best].priority) {
				best = id
			}
		}
		if best < 0 {
			panic(&squall.Error{Code: squall.NotYet, Text: "nothing is ready"})
		}
		tokens++
		it := jobs[best]
		it.state, it.token = "reserved", tokens
		it.leaseSeconds = squall.Get[float64](msg, "lease_ms") / 1000
		it.end = node.Now() + it.leaseSeconds
		node.Reply(msg, squall.Body{"type": "dequeue_ok", "id": best, "job": it.body, "token": tokens})
	})

	node.On("complete", func(msg *squall.Message) {
		jobOf(msg).state = "done"
		node.Reply(msg, squall.Body{"type": "complete_ok"})
	})

	node.On("fail", func(msg *squall.Message) {
		endAttempt(jobOf(msg))
		node.Reply(msg, squall.Body{"type": "fail_ok"})
	})

	node.On("heartbeat", func(msg *squall.Message) {
		it := jobOf(msg)
		it.end = node.Now() + it.leaseSeconds
		node.Reply(msg, squall.Body{"type": "heartbeat_ok"})
	})

	node.On("dead_letters", func(msg *squall.Message) {
		dead := []any{}
		for _, it := range jobs {
			if it.state == "dead" {
				dead = append(dead, it.body)
			}
		}
		node.Reply(msg, squall.Body{"type": "dead_letters_ok", "jobs": dead})
	})

	node.Run()
}
