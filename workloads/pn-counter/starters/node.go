// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	total := 0

	node.On("add", func(msg *squall.Message) {
		total += squall.Get[int](msg, "delta")
		node.Reply(msg, squall.Body{"type": "add_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "value": total})
	})

	node.Run()
}
