// Each node changes only its own numbers. They only grow: the greater of two is the later one.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"

	"node/squall"
)

const repeatSeconds = 1

// Numbers has for each node its number.
type Numbers map[string]int

var (
	node  = squall.New()
	added = Numbers{} // all that the clients of each node have added
	taken = Numbers{} // all that they have taken away

	addedOnDisk = open("added") // all that added[node.ID] ever was, one number a line
	takenOnDisk = open("taken")
)

func main() {
	// Takes up the numbers of this node where a former life left them.
	node.On("init", func(msg *squall.Message) {
		added[node.ID] = latest(addedOnDisk)
		taken[node.ID] = latest(takenOnDisk)
	})

	node.On("add", func(msg *squall.Message) {
		if delta := squall.Get[int](msg, "delta"); delta > 0 {
			added[node.ID] += delta
			save(addedOnDisk, added[node.ID])
		} else {
			taken[node.ID] -= delta
			save(takenOnDisk, taken[node.ID])
		}
		node.Reply(msg, squall.Body{"type": "add_ok"})
	})

	node.On("read", func(msg *squall.Message) {
		node.Reply(msg, squall.Body{"type": "read_ok", "value": sum(added) - sum(taken)})
	})

	node.On("tell", func(msg *squall.Message) {
		merge(added, squall.Get[Numbers](msg, "added"))
		merge(taken, squall.Get[Numbers](msg, "taken"))
	})

	node.Every(repeatSeconds, repeat)
	node.Run()
}

// merge keeps the greater number of each node. It does no harm if this comes late, or twice.
func merge(known, heard Numbers) {
	for name, number := range heard {
		if number > known[name] {
			known[name] = number
		}
	}
}

func sum(numbers Numbers) int {
	total := 0
	for _, number := range numbers {
		total += number
	}
	return total
}

func repeat() {
	for _, peer := range node.Peers {
		node.Send(peer, squall.Body{"type": "tell", "added": added, "taken": taken})
	}
}

func open(name string) *os.File {
	path := filepath.Join(os.Getenv("SQUALL_DATA"), name) // this folder survives a kill
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o644)
	check(err)
	return file
}

func save(file *os.File, number int) {
	_, err := fmt.Fprintln(file, number)
	check(err)
}

// latest is the last number in a file, or 0 if there is none yet.
func latest(file *os.File) int {
	last := "0"
	for lines := bufio.NewScanner(file); lines.Scan(); {
		last = lines.Text()
	}
	number, err := strconv.Atoi(last)
	check(err)
	return number
}

// check ends the node if the disk has failed: without it, the node cannot keep its promise.
func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
