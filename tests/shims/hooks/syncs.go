// A node that writes files in many ways. See syncs.lua.
package main

import (
	"encoding/json"
	"os"
	"syscall"
)

// writeThroughRoot is set by root.go, for the versions of Go that have os.Root.
var writeThroughRoot = func() {}

func write() {
	writeThroughRoot()
	os.WriteFile("0-whole", []byte("abc"), 0o600)
	for name, sync := range map[string]func(*os.File) error{
		"3-method":  (*os.File).Sync,
		"3-syscall": func(file *os.File) error { return syscall.Fsync(int(file.Fd())) },
	} {
		file, _ := os.Create(name)
		file.WriteString("abc")
		sync(file)
		file.WriteString("def")
	}
	file, _ := os.OpenFile("3-flag", os.O_WRONLY|os.O_CREATE|os.O_SYNC, 0o600)
	file.WriteString("abc")
}

func main() {
	os.Chdir(os.Getenv("SQUALL_DATA"))
	for input := json.NewDecoder(os.Stdin); ; {
		var message map[string]any
		if input.Decode(&message) != nil {
			return
		}
		body := message["body"].(map[string]any)
		if body["type"] == "write" {
			write()
		}

		sizes := map[string]int64{}
		entries, _ := os.ReadDir(".")
		for _, entry := range entries {
			info, _ := entry.Info()
			sizes[entry.Name()] = info.Size()
		}
		body["type"], body["in_reply_to"] = body["type"].(string)+"_ok", body["msg_id"]
		body["sizes"] = sizes
		response := map[string]any{"src": message["dest"], "dest": message["src"], "body": body}
		json.NewEncoder(os.Stdout).Encode(response)
	}
}
