// A counter that only grows, without any library for nodes. Every node keeps the total of each, tells
// its own to all others ten times a second, and of two totals believes the greater one.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"
)

type body struct {
	Type      string   `json:"type"`
	MsgID     int      `json:"msg_id,omitempty"`
	InReplyTo int      `json:"in_reply_to,omitempty"`
	NodeID    string   `json:"node_id,omitempty"`
	NodeIDs   []string `json:"node_ids,omitempty"`
	Delta     int      `json:"delta,omitempty"`
	Total     int      `json:"total,omitempty"`
	Value     *int     `json:"value,omitempty"`
}

type message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body body   `json:"body"`
}

var (
	lock   sync.Mutex
	me     string
	others []string
	totals = map[string]int{}
)

func say(dest string, what body) {
	line, _ := json.Marshal(message{me, dest, what})
	fmt.Println(string(line))
}

func gossip() {
	for range time.Tick(100 * time.Millisecond) {
		lock.Lock()
		for _, other := range others {
			say(other, body{Type: "total", Total: totals[me]})
		}
		lock.Unlock()
	}
}

func hear(heard message) {
	answer := body{Type: heard.Body.Type + "_ok", InReplyTo: heard.Body.MsgID}
	switch heard.Body.Type {
	case "init":
		me = heard.Body.NodeID
		for _, node := range heard.Body.NodeIDs {
			if node != me {
				others = append(others, node)
			}
		}
		go gossip()
	case "add":
		totals[me] += heard.Body.Delta
	case "read":
		sum := 0
		for _, total := range totals {
			sum += total
		}
		answer.Value = &sum
	case "total":
		if heard.Body.Total > totals[heard.Src] {
			totals[heard.Src] = heard.Body.Total
		}
		return
	}
	say(heard.Src, answer)
}

func main() {
	lines := bufio.NewReader(os.Stdin)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var heard message
		if json.Unmarshal(line, &heard) == nil {
			lock.Lock()
			hear(heard)
			lock.Unlock()
		}
	}
}
