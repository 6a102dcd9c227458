// Everybody tells the hub, and the hub tells everybody: all the news at once, every 0.1 s.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sort"
	"strconv"

	"node/squall"
)

const (
	passOnSeconds = 0.1
	repeatSeconds = 1
)

var (
	node       = squall.New()
	values     = map[int]bool{}     // everything that this node knows
	file       *os.File             // the same on disk, one value a line
	neighbours []string             // whom this node tells
	news       = map[string][]int{} // for each neighbour, what it has to be told next
)

func main() {
	load()

	// The first node is the hub. Its neighbours are all the others, and it is theirs.
	node.On("init", func(msg *squall.Message) {
		if hub := node.IDs[0]; node.ID == hub {
			neighbours = node.Peers
		} else {
			neighbours = []string{hub}
		}
	})

	node.On("topology", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "topology_ok"})
	})

	node.On("broadcast", func(msg *squall.Message) {
		learn([]int{squall.Get[int](msg, "message")}, "")
		node.Reply(msg, squall.Body{"type": "broadcast_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "messages": sortedValues()})
	})

	node.On("tell", func(msg *squall.Message) {
		learn(squall.Get[[]int](msg, "values"), msg.Src)
	})

	node.Every(passOnSeconds, passOn)
	node.Every(repeatSeconds, repeat)
	node.Run()
}

// learn notes what is new for all neighbours, but not for the one who said it.
func learn(heard []int, source string) {
	for _, value := range heard {
		if values[value] {
			continue
		}
		save(value) // first to disk, then to the others
		values[value] = true
		for _, neighbour := range neighbours {
			if neighbour != source {
				news[neighbour] = append(news[neighbour], value)
			}
		}
	}
}

// passOn sends each neighbour one message with all that has come together.
func passOn() {
	for _, neighbour := range neighbours {
		if waiting := news[neighbour]; len(waiting) > 0 {
			node.Send(neighbour, squall.Body{"type": "tell", "values": waiting})
			delete(news, neighbour)
		}
	}
}

// repeat tells everything. Whoever missed something hears it now. For the others nothing is new.
func repeat() {
	known := sortedValues()
	for _, neighbour := range neighbours {
		node.Send(neighbour, squall.Body{"type": "tell", "values": known})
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

// load opens the file, and takes in what a former life of this node wrote there.
func load() {
	path := filepath.Join(os.Getenv("SQUALL_DATA"), "values") // this folder survives a kill
	var err error
	file, err = os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o644)
	check(err)
	for lines := bufio.NewScanner(file); lines.Scan(); {
		value, err := strconv.Atoi(lines.Text())
		check(err)
		values[value] = true
	}
}

func save(value int) {
	_, err := fmt.Fprintln(file, value)
	check(err)
}

// check ends the node if the disk has failed: without it, the node cannot keep its promise.
func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
