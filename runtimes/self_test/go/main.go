// The self-test's node and server for Go. ../README.md describes the modes.
package main

import (
	"bufio"
	cryptorand "crypto/rand"
	"encoding/json"
	"fmt"
	"math/rand"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// keyCount makes a map grow several times.
const keyCount = 2000

var (
	mode   = os.Args[1]
	marker string
)

func fail(reason string) {
	fmt.Fprintln(os.Stderr, "self-test:", reason)
	os.Exit(1)
}

func must(err error) {
	if err != nil {
		fail(err.Error())
	}
}

func checkClocks() {
	// The virtual clock starts on 1 January 2026, and a real one never reads that day again.
	if time.Since(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)).Abs() > 24*time.Hour {
		fail("time.Now reads the real clock")
	}

	start := time.Now()
	order := make(chan int, 3)
	var group sync.WaitGroup
	for _, ms := range []int{300, 100, 200} {
		group.Add(1)
		go func() {
			defer group.Done()
			<-time.After(time.Duration(ms) * time.Millisecond)
			order <- ms
		}()
	}
	group.Wait()
	if <-order != 100 || <-order != 200 || time.Since(start) > 400*time.Millisecond {
		fail("timers do not take their virtual time")
	}
}

// checkMap returns the first value in the order of iteration.
func checkMap[K comparable](kind string, newKey func(int) K) int {
	keys := make([]K, keyCount)
	values := map[K]int{}
	for i := range keys {
		keys[i] = newKey(i)
		values[keys[i]] = i
	}
	for i, key := range keys {
		if value, isFound := values[key]; !isFound || value != i || values[key] != i {
			fail("a map with " + kind + " as keys loses entries")
		}
	}
	for _, key := range keys[keyCount/2:] {
		delete(values, key)
	}
	if len(values) != keyCount/2 {
		fail("a map with " + kind + " as keys keeps deleted entries")
	}
	for _, value := range values {
		return value
	}
	return 0
}

// checkMaps returns values that must be equal in two runs. Only servers hide addresses.
func checkMaps(hidesAddresses bool) []int {
	type pair struct {
		pointer *int
		number  int
	}
	byAddress := []int{
		checkMap("pointers", func(i int) *int { return &i }),
		checkMap("channels", func(int) chan int { return make(chan int) }),
		checkMap("interfaces", func(i int) any { return &i }),
		checkMap("structs", func(i int) pair { return pair{&i, i} }),
	}
	orders := []int{
		checkMap("numbers", func(i int) int { return i }),
		checkMap("strings", strconv.Itoa),
	}
	if hidesAddresses {
		return append(orders, byAddress...)
	}
	return orders
}

// draw returns values that must be equal in two runs.
func draw() string {
	secret := make([]byte, 4)
	_, err := cryptorand.Read(secret)
	must(err)
	return fmt.Sprint(rand.Int(), secret, os.Getpid(), time.Now().UnixNano())
}

func save(path string, text []byte, isSynced bool) {
	file, err := os.Create(path + ".new")
	must(err)
	_, err = file.Write(text)
	must(err)
	if isSynced {
		must(file.Sync())
	}
	must(file.Close())
	must(os.Rename(path+".new", path))

	if isSynced {
		directory, err := os.Open(filepath.Dir(path))
		must(err)
		must(directory.Sync())
		must(directory.Close())
	}
}

func checkHooks() {
	data := os.Getenv("SQUALL_DATA")
	must(os.Mkdir(data+".checkpoints", 0o700))
	save(data+"/file", []byte("contents"), true)
	copies, err := os.ReadDir(data + ".checkpoints")
	must(err)
	must(os.RemoveAll(data + ".checkpoints"))
	if len(copies) < 3 {
		fail("opening, writing and renaming a file do not each make a checkpoint")
	}

	var status syscall.Stat_t
	must(syscall.Stat(data+"/file", &status))
	log, err := os.ReadFile(os.Getenv("SQUALL_SYNC_LOG"))
	must(err)
	records := strings.Split(string(log), "\n")
	for _, record := range []string{"open %d 0", "sync %d 8"} {
		if !slices.Contains(records, fmt.Sprintf(record, status.Ino)) {
			fail("the log of syncs lacks a file")
		}
	}
	fmt.Fprintln(os.Stderr, "the hooks work")
}

func send(src, dest string, body any) {
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{"src": src, "dest": dest, "body": body}))
}

func runNode() {
	input := json.NewDecoder(os.Stdin)
	for isChecked := false; ; {
		var message struct {
			Src, Dest string
			Body      map[string]any
		}
		if input.Decode(&message) != nil {
			return
		}

		kind := message.Body["type"].(string)
		if kind == "drawn" {
			continue
		}

		reply := map[string]any{"type": kind + "_ok", "in_reply_to": message.Body["msg_id"]}
		if kind == "echo" {
			reply["echo"] = message.Body["echo"]

			// squall also sends init to a process without the shim, to see what it needs.
			switch {
			case mode == "recorder":
				marker = "marker-" + strconv.Itoa(6*7)
				reply["echo"] = marker
			case mode == "hooks" && !isChecked:
				checkHooks()
			case mode == "shim" && !isChecked:
				checkClocks()
				values := fmt.Sprint(draw(), checkMaps(false))
				send(message.Dest, message.Dest, map[string]any{"type": "drawn", "values": values})
			}
			isChecked = true
		}
		send(message.Dest, message.Src, reply)
	}
}

func runServer() {
	checkClocks()
	orders := checkMaps(true)
	path := os.Getenv("DATA") + "/set"
	items := []int{}
	if text, _ := os.ReadFile(path); len(text) > 0 {
		must(json.Unmarshal(text, &items))
	}

	listener, err := net.Listen("tcp", ":8000")
	must(err)
	for {
		connection, err := listener.Accept()
		must(err)
		reader := bufio.NewReader(connection)
		request, _ := reader.ReadString('\n')
		for line := request; len(line) > len("\r\n"); {
			line, _ = reader.ReadString('\n')
		}

		var element int
		_, err = fmt.Sscanf(request, "POST /%d", &element)
		if err == nil {
			items = append(items, element)
		}
		body, _ := json.Marshal(items)
		if err == nil {
			save(path, body, mode == "server")
		}
		head := fmt.Sprintf("Content-Length: %d\r\nX-Drawn: %s %v", len(body), draw(), orders)
		fmt.Fprintf(connection, "HTTP/1.0 200 OK\r\n%s\r\n\r\n%s", head, body)
		connection.Close()
	}
}

func main() {
	if strings.HasPrefix(mode, "server") {
		runServer()
	} else {
		runNode()
	}
}
