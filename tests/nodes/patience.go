// As patience.py.
package main

import "node/squall"

func main() {
	node := squall.New()
	ticks := 0

	node.On("never", func(*squall.Message) {})

	node.On("echo", func(msg *squall.Message) {
		asked := node.Now()
		giveUp := func(_ *squall.Message, err error) {
			refusal, ok := err.(*squall.Error)
			if !ok || refusal.Code != squall.Timeout || node.Now()-asked < 0.199 || ticks == 0 {
				panic(err)
			}
			node.Reply(msg, squall.Body{"type": "echo_ok", "echo": squall.Get[any](msg, "echo")})
		}
		node.RPC(node.ID, squall.Body{"type": "never"}, 0.1, func(*squall.Message, error) {
			node.RPC(node.ID, squall.Body{"type": "never"}, 0.1, giveUp)
		})
	})

	node.Every(0.05, func() { ticks++ })
	node.Run()
}
