// An ordinary node for broadcast, unique-ids and echo. README.md lists the values of its argument.
package main

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

var (
	mode    = append(os.Args, "")[1]
	node    Node
	mu      sync.Mutex
	seen    = map[float64]bool{}
	counter int
	calls   int
	garbage []byte
)

func add(delta int) int {
	if mode == "data-race" {
		// Clients never see this value, so the race cannot also break a guarantee.
		calls++
	}
	mu.Lock()
	defer mu.Unlock()
	counter += delta
	return counter
}

func generate() int {
	if mode == "race" {
		next := add(0) + 1
		add(1)
		return next
	}
	return add(1)
}

// noise contains everything that differs between two runs in real time.
func noise() string {
	bytes := make([]byte, 4)
	_, _ = cryptorand.Read(bytes)
	text := fmt.Sprint(time.Now().UnixNano(), rand.Uint32(), bytes, os.Getpid(), runtime.NumCPU())
	for key := range map[string]int{"a": 1, "b": 2, "c": 3, "d": 4} {
		text += key
	}
	order := make(chan string, 3)
	for _, name := range []string{"x", "y", "z"} {
		go func() { order <- name }()
	}
	return text + <-order + <-order + <-order
}

func forward(peer string, value float64) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		err := node.Call(ctx, peer, Body{"type": "gossip", "message": value, "noise": noise()})
		cancel()
		if err == nil || mode == "no-retry" {
			return
		}
	}
}

func misbehave() {
	switch mode {
	case "socket":
		if listener, err := net.Listen("tcp", "127.0.0.1:0"); err == nil {
			listener.Close()
		}
	case "subprocess":
		_ = exec.Command("true").Run()
	case "busy-loop":
		var done atomic.Bool
		time.AfterFunc(time.Millisecond, func() { done.Store(true) })
		for !done.Load() {
		}
	case "polling":
		for end := time.Now().Add(5 * time.Millisecond); time.Now().Before(end); {
		}
		for timer := time.After(5 * time.Millisecond); len(timer) == 0; runtime.Gosched() {
			select {
			case <-timer:
				return
			default:
			}
		}
	case "garbage":
		mu.Lock()
		garbage = make([]byte, 4<<20)
		mu.Unlock()
	case "clock":
		log.Println("wall clock", time.Now().UnixMilli())
	case "ping-pong":
		if add(1) == 1 {
			node.Send(node.peers[0], Body{"type": "ping"})
		}
	}
}

func handle(msg Message) Body {
	switch msg.Body["type"] {
	case "echo":
		misbehave()
		return Body{"echo": msg.Body["echo"]}
	case "ping":
		node.Send(msg.Src, msg.Body)
		return nil
	case "generate":
		if mode == "timestamps" {
			return Body{"id": fmt.Sprint(node.id, time.Now().UnixNano())}
		}
		return Body{"id": fmt.Sprint(node.id, "-", generate())}
	case "broadcast", "gossip":
		value := msg.Body["message"].(float64)
		mu.Lock()
		defer mu.Unlock()
		seen[value] = true
		for _, peer := range node.peers {
			if msg.Body["type"] == "broadcast" {
				go forward(peer, value)
			}
		}
	case "read":
		mu.Lock()
		defer mu.Unlock()
		values := []float64{}
		for value := range seen {
			values = append(values, value)
		}
		return Body{"messages": values}
	}
	return Body{}
}

func main() {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	runtime.GOMAXPROCS(8)
	node.Run(handle)
}
