// Like app.py, with net/http's client.
package main

import (
	"io"
	"net/http"
	"os"
	"time"
)

func call(path string) {
	if response, err := http.Get("http://" + os.Args[1] + ":8000" + path); err == nil {
		io.Copy(io.Discard, response.Body)
		response.Body.Close()
	}
}

func main() {
	go func() {
		for range time.Tick(20 * time.Millisecond) {
			call("/background")
		}
	}()
	http.ListenAndServe(":8000", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call(r.URL.Path)
		time.Sleep(time.Duration(r.URL.Path[len(r.URL.Path)-1]%7) * time.Millisecond)
		call(r.URL.Path)
		io.WriteString(w, "{}")
	}))
}
