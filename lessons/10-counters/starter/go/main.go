// Tells the others what was added, once. It holds as long as each message arrives exactly once.
package main

import "node/squall"

var (
	node  = squall.New()
	total = 0 // everything that this node has heard of, added up
)

func main() {
	node.On("add", func(msg *squall.Message) {
		delta := squall.Get[int](msg, "delta")
		learn(delta)
		for _, peer := range node.Peers {
			node.Send(peer, squall.Body{"type": "tell", "delta": delta})
		}
		node.Reply(msg, squall.Body{"type": "add_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "value": total})
	})

	node.On("tell", func(msg *squall.Message) {
		learn(squall.Get[int](msg, "delta"))
	})

	node.Run()
}

func learn(delta int) {
	total += delta
}
