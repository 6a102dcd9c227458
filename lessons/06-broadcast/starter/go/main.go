// Answers every request, but remembers nothing.
package main

import "node/squall"

var node = squall.New()

func main() {
	node.On("topology", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "topology_ok"})
	})

	node.On("broadcast", func(msg *squall.Message) {
		// The new value is squall.Get[int](msg, "message").
		node.Reply(msg, squall.Body{"type": "broadcast_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		known := []int{}
		node.Reply(msg, squall.Body{"type": "read_ok", "messages": known})
	})

	node.Run()
}
