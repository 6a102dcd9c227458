// A counter on many nodes. It is right as long as no message is lost.
package main

import "node/squall"

var (
	node  = squall.New()
	total = 0 // the sum of all additions that this node knows
)

func main() {
	node.On("add", func(msg *squall.Message) {
		delta := squall.Get[int](msg, "delta")
		count(delta)
		for _, peer := range node.Peers {
			node.Send(peer, squall.Body{"type": "count", "delta": delta})
		}
		node.Reply(msg, squall.Body{"type": "add_ok"})
	})

	node.On("count", func(msg *squall.Message) {
		count(squall.Get[int](msg, "delta"))
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "value": total})
	})

	node.Run()
}

func count(delta int) {
	total += delta
}
