// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	rooms := map[string][][]any{} // a message has a number, a user and a text
	places := map[[3]string]int{} // a message that comes again is the same one

	node.On("say", func(msg *squall.Message) {
		room, user := squall.Get[string](msg, "room"), squall.Get[string](msg, "user")
		key := [3]string{room, user, squall.Get[string](msg, "id")}
		if _, ok := places[key]; !ok {
			places[key] = len(rooms[room]) + 1
			message := []any{places[key], user, squall.Get[any](msg, "text")}
			rooms[room] = append(rooms[room], message)
		}
		node.Reply(msg, squall.Body{"type": "say_ok", "sequence": places[key]})
	})

	node.On("history", func(msg *squall.Message) {
		messages := rooms[squall.Get[string](msg, "room")]
		if since := squall.Get[int](msg, "since"); since < len(messages) {
			messages = messages[since:]
		} else {
			messages = [][]any{}
		}
		if limit := squall.Get[int](msg, "limit"); limit < len(messages) {
			messages = messages[:limit]
		}
		node.Reply(msg, squall.Body{"type": "history_ok", "messages": messages})
	})

	node.Run()
}
