// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	logs := map[string][]any{} // the place of a message is its offset
	committed := map[string]int{}

	node.On("send", func(msg *squall.Message) {
		key := squall.Get[string](msg, "key")
		logs[key] = append(logs[key], squall.Get[any](msg, "msg"))
		node.Reply(msg, squall.Body{"type": "send_ok", "offset": len(logs[key]) - 1})
	})

	node.On("poll", func(msg *squall.Message) {
		news := map[string][][]any{}
		for key, offset := range squall.Get[map[string]int](msg, "offsets") {
			for ; offset < len(logs[key]); offset++ {
				news[key] = append(news[key], []any{offset, logs[key][offset]})
			}
		}
		node.Reply(msg, squall.Body{"type": "poll_ok", "msgs": news})
	})

	node.On("commit_offsets", func(msg *squall.Message) {
		for key, offset := range squall.Get[map[string]int](msg, "offsets") {
			committed[key] = offset
		}
		node.Reply(msg, squall.Body{"type": "commit_offsets_ok"})
	})

	node.On("list_committed_offsets", func(msg *squall.Message) {
		known := map[string]int{}
		for _, key := range squall.Get[[]string](msg, "keys") {
			if offset, ok := committed[key]; ok {
				known[key] = offset
			}
		}
		node.Reply(msg, squall.Body{"type": "list_committed_offsets_ok", "offsets": known})
	})

	node.Run()
}
