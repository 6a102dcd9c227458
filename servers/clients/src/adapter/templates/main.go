// This adapter translates squall's lin-kv requests into calls to a real server.
//
// squall starts one adapter per node and exchanges JSON lines with it on stdin and stdout, so log
// to stderr only. An adapter must follow three rules:
//
//   - Serve different clients concurrently. squall sends one request at a time per client.
//   - Never retry a write, and disable retries in client libraries: it could take effect twice.
//   - When in doubt, report error 0 (outcome unknown). Any error that wraps no errorCode does so.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

// Replace read, write, cas and call with code for your server.

// read returns the value, or nil if the key does not exist.
func read(key int64) (*int64, error) {
	var result struct{ Value *int64 }
	err := call("GET", fmt.Sprintf("/kv/%d", key), nil, &result)
	if errors.Is(err, errKeyMissing) {
		return nil, nil
	}
	return result.Value, err
}

func write(key, value int64) error {
	return call("PUT", fmt.Sprintf("/kv/%d", key), object{"value": value}, nil)
}

// cas sets the key to `to` if it equals `from`. It fails with errKeyMissing or errCASMismatch.
func cas(key, from, to int64) error {
	return call("POST", fmt.Sprintf("/kv/%d/cas", key), object{"from": from, "to": to}, nil)
}

// call sends one request on a new connection, and decodes a successful response into result.
func call(method, path string, body object, result any) error {
	var payload bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&payload).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequest(method, "http://"+config.Address+path, &payload)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	client := http.Client{
		Transport: &http.Transport{Proxy: nil, DisableKeepAlives: true},
		Timeout:   time.Duration(config.TimeoutMS) * time.Millisecond,
	}
	resp, err := client.Do(req)
	var netErr *net.OpError
	if errors.As(err, &netErr) && netErr.Op == "dial" {
		return fmt.Errorf("%w: %v", errNotExecuted, err)
	} else if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		// Any other status maps to the zero value, errUnknown: even after a 503, a write may
		// take effect.
		codes := map[int]errorCode{404: errKeyMissing, 409: errCASMismatch}
		return fmt.Errorf("%w: HTTP %s", codes[resp.StatusCode], resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(&result)
}

// The rest of this file implements squall's protocol and needs no changes.

type errorCode int

const (
	errUnknown     errorCode = 0 // The request may have taken effect, or may do so later.
	errUnsupported errorCode = 10
	errNotExecuted errorCode = 11 // The request definitely had no effect.
	errKeyMissing  errorCode = 20
	errCASMismatch errorCode = 22
)

func (code errorCode) Error() string { return fmt.Sprintf("error %d", int(code)) }

type object = map[string]any

type request struct {
	Type                 string
	MsgID                int64 `json:"msg_id"`
	Key, Value, From, To int64
	NodeID               string            `json:"node_id"`
	Address              string            // This node's server, as host:port.
	Addresses            map[string]string // Every server, by node.
	TimeoutMS            int64             `json:"timeout_ms"`
}

type message struct {
	Src, Dest string
	Body      request
}

var config request                     // The init request.
var stdout = log.New(os.Stdout, "", 0) // A Logger serializes concurrent writes.

func execute(req request) (object, error) {
	switch req.Type {
	case "init":
		config = req
		return object{"type": "init_ok", "functions": []string{"read", "write", "cas"}}, nil
	case "read":
		value, err := read(req.Key)
		return object{"type": "read_ok", "value": value}, err
	case "write":
		return object{"type": "write_ok"}, write(req.Key, req.Value)
	case "cas":
		return object{"type": "cas_ok"}, cas(req.Key, req.From, req.To)
	}
	return nil, fmt.Errorf("%w: unsupported request type: %s", errUnsupported, req.Type)
}

func respond(msg message) {
	body, err := execute(msg.Body)
	if err != nil {
		code := errUnknown
		errors.As(err, &code)
		body = object{"type": "error", "code": code, "text": err.Error()}
	}
	body["in_reply_to"] = msg.Body.MsgID
	line, err := json.Marshal(object{"src": msg.Dest, "dest": msg.Src, "body": body})
	if err != nil {
		log.Fatal(err)
	}
	stdout.Printf("%s", line)
}

func main() {
	var pending sync.WaitGroup
	defer pending.Wait()
	for stdin := json.NewDecoder(os.Stdin); ; {
		var msg message
		if err := stdin.Decode(&msg); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if msg.Body.Type == "init" {
			respond(msg) // Later requests depend on the configuration.
			continue
		}
		pending.Add(1)
		go func() {
			defer pending.Done()
			respond(msg)
		}()
	}
}
