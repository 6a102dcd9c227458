// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()

	node.On("leader", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "leader_ok", "term": 1, "leader": node.ID})
	})

	node.Run()
}
