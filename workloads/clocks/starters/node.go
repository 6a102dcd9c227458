// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	events := [][]any{}

	// The number of an event is its stamp.
	writeDown := func(what string, letter int) {
		events = append(events, []any{what, letter, len(events) + 1})
	}

	node.On("post", func(msg *squall.Message) {
		to, letter := squall.Get[string](msg, "to"), squall.Get[int](msg, "letter")
		writeDown("sent", letter)
		node.Send(to, squall.Body{"type": "letter", "letter": letter})
		node.Reply(msg, squall.Body{"type": "post_ok"})
	})

	node.On("letter", func(msg *squall.Message) {
		writeDown("got", squall.Get[int](msg, "letter"))
	})

	node.On("diary", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "diary_ok", "events": events})
	})

	node.Run()
}
