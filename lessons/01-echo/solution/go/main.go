// Sends back what it is sent. Every answer carries the number of its request.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"
)

// Body is what a message says: names, and what they stand for.
type Body map[string]any

// Message is one line. The words in `…` say what each part is called in JSON.
type Message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body Body   `json:"body"`
}

var name string // who this node is: the first message tells it

func main() {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() { // one line, one message
		var message Message
		if err := json.Unmarshal(lines.Bytes(), &message); err != nil {
			log.Fatal(err)
		}
		body := message.Body

		if body["type"] == "init" {
			name = body["node_id"].(string)
			send(message.Src, Body{"type": "init_ok", "in_reply_to": body["msg_id"]})
		}

		if body["type"] == "echo" {
			answer := Body{"type": "echo_ok", "in_reply_to": body["msg_id"], "echo": body["echo"]}
			send(message.Src, answer)
		}
	}
}

// send prints a line. Every line on stdout is a message. Notes for yourself: log.Println(…)
func send(dest string, body Body) {
	line, err := json.Marshal(Message{Src: name, Dest: dest, Body: body})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(line))
}
