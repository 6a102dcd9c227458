// Counts, and puts its own name in front. No other node has this name.
package main

import (
	"fmt"

	"node/squall"
)

func main() {
	node := squall.New()
	count := 0 // how many ids this node has given

	node.On("generate", func(msg *squall.Message) {
		count++
		id := fmt.Sprintf("%s-%d", node.ID, count)
		node.Reply(msg, squall.Body{"type": "generate_ok", "id": id})
	})

	node.Run()
}
