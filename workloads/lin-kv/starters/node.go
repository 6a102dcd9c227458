// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	values := map[any]any{}

	valueOf := func(key any) any {
		value, ok := values[key]
		if !ok {
			panic(&squall.Error{Code: squall.KeyDoesNotExist, Text: "key does not exist"})
		}
		return value
	}

	node.On("read", func(msg *squall.Message) {
		value := valueOf(squall.Get[any](msg, "key"))
		node.Reply(msg, squall.Body{"type": "read_ok", "value": value})
	})

	node.On("write", func(msg *squall.Message) {
		values[squall.Get[any](msg, "key")] = squall.Get[any](msg, "value")
		node.Reply(msg, squall.Body{"type": "write_ok"})
	})

	node.On("cas", func(msg *squall.Message) {
		key := squall.Get[any](msg, "key")
		if valueOf(key) != squall.Get[any](msg, "from") {
			panic(&squall.Error{Code: squall.PreconditionFailed, Text: "it has another value"})
		}
		values[key] = squall.Get[any](msg, "to")
		node.Reply(msg, squall.Body{"type": "cas_ok"})
	})

	node.Run()
}
