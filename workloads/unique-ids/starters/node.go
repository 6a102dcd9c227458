// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	last := 0

	node.On("generate", func(msg *squall.Message) {
		last++
		node.Reply(msg, squall.Body{"type": "generate_ok", "id": last})
	})

	node.Run()
}
