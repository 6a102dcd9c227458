// Flooding: whoever hears something new tells everybody else, once.
package main

import (
	"sort"

	"node/squall"
)

var (
	node   = squall.New()
	values = map[int]bool{} // everything that this node knows
)

func main() {
	node.On("topology", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "topology_ok"})
	})

	node.On("broadcast", func(msg *squall.Message) {
		learn([]int{squall.Get[int](msg, "message")})
		node.Reply(msg, squall.Body{"type": "broadcast_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "messages": sortedValues()})
	})

	node.On("tell", func(msg *squall.Message) {
		learn(squall.Get[[]int](msg, "values"))
	})

	node.Run()
}

// learn passes on only what is new. This is what ends the flood.
func learn(heard []int) {
	var news []int
	for _, value := range heard {
		if !values[value] {
			values[value] = true
			news = append(news, value)
		}
	}
	if len(news) > 0 {
		tellEverybody(news)
	}
}

func tellEverybody(known []int) {
	for _, peer := range node.Peers {
		node.Send(peer, squall.Body{"type": "tell", "values": known})
	}
}

// sortedValues lists all values. It sorts them, because a map has another order each time.
func sortedValues() []int {
	list := []int{}
	for value := range values {
		list = append(list, value)
	}
	sort.Ints(list)
	return list
}
