// ABOUT
package main

import "node/squall"

const patienceSeconds = 6

func main() {
	node := squall.New()
	seen := map[string]float64{}

	node.On("alive", func(msg *squall.Message) {
		seen[squall.Get[string](msg, "user")] = node.Now()
		node.Reply(msg, squall.Body{"type": "alive_ok"})
	})

	node.On("online", func(msg *squall.Message) {
		users := []string{}
		for user, at := range seen {
			if node.Now()-at < patienceSeconds {
				users = append(users, user)
			}
		}
		node.Reply(msg, squall.Body{"type": "online_ok", "users": users})
	})

	node.Run()
}
