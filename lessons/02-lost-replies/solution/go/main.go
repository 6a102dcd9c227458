// Ask until an answer comes. What comes twice has the same name, and counts once.
package main

import (
	"fmt"

	"node/squall"
)

const patienceSeconds = 0.2

var (
	node    = squall.New()
	total   = 0                 // the sum of all additions that this node knows
	counted = map[string]bool{} // their names
)

func main() {
	node.On("add", func(msg *squall.Message) {
		delta := squall.Get[int](msg, "delta")
		// A client that asks again sends the same number, even to another node.
		name := fmt.Sprintf("%s %d", msg.Src, squall.Get[int](msg, "msg_id"))
		count(name, delta)
		for _, peer := range node.Peers {
			ask(peer, squall.Body{"type": "count", "name": name, "delta": delta})
		}
		node.Reply(msg, squall.Body{"type": "add_ok"})
	})

	node.On("count", func(msg *squall.Message) {
		count(squall.Get[string](msg, "name"), squall.Get[int](msg, "delta"))
		// Also if it came before: that answer may be lost.
		node.Reply(msg, squall.Body{"type": "count_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "value": total})
	})

	node.Run()
}

// count counts an addition, unless it was counted before.
func count(name string, delta int) {
	if !counted[name] {
		counted[name] = true
		total += delta
	}
}

// ask sends a request, and sends it again until an answer comes.
func ask(peer string, body squall.Body) {
	node.RPC(peer, body, patienceSeconds, func(_ *squall.Message, err error) {
		if err != nil {
			ask(peer, body)
		}
	})
}
