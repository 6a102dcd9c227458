// ABOUT
package main

import "node/squall"

func main() {
	node := squall.New()
	places := map[string]string{}

	node.On("place", func(msg *squall.Message) {
		key, servers := squall.Get[string](msg, "key"), squall.Get[[]string](msg, "servers")
		place := servers[len(places)%len(servers)]
		for _, server := range servers {
			if server == places[key] {
				place = server
			}
		}
		places[key] = place
		node.Reply(msg, squall.Body{"type": "place_ok", "server": place})
	})

	node.Run()
}
