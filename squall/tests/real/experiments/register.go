// A register on one node, whose way of storing a value a test supplies.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
)

var stored, pending float64

func write(value float64) {
	stored, pending = pending, value // STORE
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var request struct {
			Src, Dest string
			Body      map[string]any
		}
		if err := json.Unmarshal(lines.Bytes(), &request); err != nil {
			panic(err)
		}
		kind := request.Body["type"].(string)
		if kind == "write" {
			write(request.Body["value"].(float64))
		}
		reply := map[string]any{"type": kind + "_ok", "in_reply_to": request.Body["msg_id"]}
		if kind == "read" {
			reply["value"] = stored
		}
		envelope := map[string]any{"src": request.Dest, "dest": request.Src, "body": reply}
		line, _ := json.Marshal(envelope)
		fmt.Println(string(line))
	}
}
