// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	values := map[any]any{}

	node.On("read", func(msg *squall.Message) {
		value := values[squall.Get[any](msg, "key")]
		node.Reply(msg, squall.Body{"type": "read_ok", "value": value})
	})

	node.On("write", func(msg *squall.Message) {
		values[squall.Get[any](msg, "key")] = squall.Get[any](msg, "value")
		node.Reply(msg, squall.Body{"type": "write_ok"})
	})

	node.On("delete", func(msg *squall.Message) {
		delete(values, squall.Get[any](msg, "key"))
		node.Reply(msg, squall.Body{"type": "delete_ok"})
	})

	node.Run()
}
