// An id is the name of the node, the number of its life, and a count.
package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"

	"node/squall"
)

func main() {
	node := squall.New()
	life := countStart()
	count := 0 // how many ids this node has given in this life

	node.On("generate", func(msg *squall.Message) {
		count++
		id := fmt.Sprintf("%s-%d-%d", node.ID, life, count)
		node.Reply(msg, squall.Body{"type": "generate_ok", "id": id})
	})

	node.Run()
}

// countStart adds one more letter to a file, and says how many there are now.
func countStart() int64 {
	path := filepath.Join(os.Getenv("SQUALL_DATA"), "starts") // this folder survives a kill
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	check(err)
	defer file.Close()
	_, err = file.WriteString("x")
	check(err)
	check(file.Sync()) // waits for the disk; on macOS, Go uses F_FULLFSYNC (lesson 14)
	info, err := file.Stat()
	check(err)
	return info.Size()
}

// check ends the node if the disk has failed: without it, the node cannot keep its promise.
func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
