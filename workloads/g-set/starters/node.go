// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	elements := []int{}

	node.On("add", func(msg *squall.Message) {
		elements = append(elements, squall.Get[int](msg, "element"))
		node.Reply(msg, squall.Body{"type": "add_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "value": elements})
	})

	node.Run()
}
