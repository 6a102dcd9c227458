// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	values := map[any]any{}

	node.On("txn", func(msg *squall.Message) {
		txn := squall.Get[[][]any](msg, "txn")
		for _, step := range txn {
			key := step[1]
			switch step[0] {
			case "append":
				list, _ := values[key].([]any)
				values[key] = append(list, step[2])
			case "w":
				values[key] = step[2]
			case "r":
				step[2] = values[key]
			}
		}
		node.Reply(msg, squall.Body{"type": "txn_ok", "txn": txn})
	})

	node.Run()
}
