// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	values := []int{}

	node.On("topology", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "topology_ok"})
	})

	node.On("broadcast", func(msg *squall.Message) {
		values = append(values, squall.Get[int](msg, "message"))
		node.Reply(msg, squall.Body{"type": "broadcast_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "messages": values})
	})

	node.Run()
}
