// Flooding is fast. Repeating everything, once a second, brings back what was lost.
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

const repeatSeconds = 1

var (
	node   = squall.New()
	values = map[int]bool{} // everything that this node knows
	file   *os.File         // the same on disk, one value a line
)

func main() {
	load()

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

	node.Every(repeatSeconds, repeat)
	node.Run()
}

// learn takes in values. Whoever hears something new tells everybody else, once.
func learn(heard []int) {
	var news []int
	for _, value := range heard {
		if !values[value] {
			save(value) // first to disk, then to the others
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

// repeat tells everything. Whoever missed something hears it now. For the others nothing is new.
func repeat() {
	tellEverybody(sortedValues())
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
