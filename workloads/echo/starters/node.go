// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()

	node.On("echo", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "echo_ok", "echo": squall.Get[any](msg, "echo")})
	})

	node.Run()
}
