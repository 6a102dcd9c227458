// An application on net/http. Its arguments and tags are those of spec.py.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

const workerTag = "zqz"

type design struct {
	Pool      int
	HasWorker bool `json:"has_worker"`
	Routes    map[string][]string
}

var (
	connections chan net.Conn
	lock        sync.Mutex
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func run(step, tag string) {
	switch step {
	case "sleep":
		time.Sleep(time.Duration(1+int(tag[len(tag)-1])*7%9) * time.Millisecond)
	case "locked":
		lock.Lock()
		defer lock.Unlock()
		run("cache", tag)
	case "detach":
		go run("cache", tag)
	case "relay":
		response := must(http.Post("http://"+os.Args[4]+"/a/"+tag, "", nil))
		defer response.Body.Close()
		must(io.ReadAll(response.Body))
	default:
		connection := <-connections
		must(fmt.Fprintf(connection, "*3\r\n$3\r\nSET\r\n$4\r\nitem\r\n$%d\r\n%s\r\n", len(tag), tag))
		must(bufio.NewReader(connection).ReadString('\n'))
		connections <- connection
	}
}

func main() {
	var designs map[string]design
	must(0, json.Unmarshal(must(os.ReadFile("design.json")), &designs))
	own := designs[os.Args[1]]
	connections = make(chan net.Conn, own.Pool)
	for len(connections) < own.Pool {
		connections <- must(net.Dial("tcp", os.Args[2]))
	}

	go func() {
		for own.HasWorker {
			time.Sleep(13 * time.Millisecond)
			run("locked", workerTag)
		}
	}()
	panic(http.ListenAndServe(":8000", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		parts := strings.Split(r.URL.Path, "/")
		tag := parts[2]
		if !strings.HasPrefix(tag, "zq") {
			tag = "zq" + strings.Map(func(digit rune) rune { return digit - '0' + 'a' }, tag)
		}
		for _, step := range own.Routes[parts[1]] {
			run(step, tag)
		}
		must(io.WriteString(w, "{}"))
	})))
}
