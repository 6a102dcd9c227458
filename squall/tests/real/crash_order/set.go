// A durable grow-only set without a library. The arguments are the steps that handle an add.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

func main() {
	path := os.Getenv("SQUALL_DATA") + "/log"
	saved, _ := os.ReadFile(path)
	lines := strings.Split(string(saved), "\n")
	log, _ := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	_ = log.Truncate(int64(len(saved) - len(lines[len(lines)-1])))
	elements := []any{}
	for _, line := range lines[:len(lines)-1] {
		element, _ := strconv.Atoi(line)
		elements = append(elements, element)
	}

	out := bufio.NewWriter(os.Stdout)
	for in := json.NewDecoder(os.Stdin); ; {
		var request message
		if in.Decode(&request) != nil {
			return
		}
		kind, steps := request.Body["type"].(string), []string{"reply"}
		body := map[string]any{"type": kind + "_ok", "in_reply_to": request.Body["msg_id"]}
		if kind == "read" {
			body["value"] = elements
		} else if kind == "add" {
			elements, steps = append(elements, request.Body["element"]), os.Args[1:]
		}
		response, _ := json.Marshal(message{request.Dest, request.Src, body})

		for _, step := range steps {
			switch step {
			case "append":
				fmt.Fprintf(log, "%.0f\n", request.Body["element"])
			case "sync":
				_ = log.Sync()
			case "reply":
				fmt.Printf("%s\n", response)
			case "buffer":
				fmt.Fprintf(out, "%s\n", response)
			case "flush":
				_ = out.Flush()
			case "begin-line":
				fmt.Printf("%s", response[:20])
			case "end-line":
				fmt.Printf("%s\n", response[20:])
			}
		}
	}
}
