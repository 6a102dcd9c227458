// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	holder := ""

	node.On("lock", func(msg *squall.Message) {
		if holder != "" && holder != msg.Src {
			panic(&squall.Error{Code: squall.TemporarilyUnavailable, Text: holder + " holds the lock"})
		}
		holder = msg.Src
		node.Reply(msg, squall.Body{"type": "lock_ok"})
	})

	node.On("unlock", func(msg *squall.Message) {
		if holder == msg.Src {
			holder = ""
		}
		node.Reply(msg, squall.Body{"type": "unlock_ok"})
	})

	node.Run()
}
