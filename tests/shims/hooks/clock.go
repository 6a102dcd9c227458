// A server with every kind of clock and timer.
package main

import (
	"encoding/json"
	"net/http"
	"os"
	"sync"
	"time"
)

func main() {
	const period = 1000 * time.Second
	var lock sync.Mutex
	timers := map[string]int{"sleep": 0, "ticker": 0}
	count := func(name string, wait func()) {
		for {
			wait()
			lock.Lock()
			timers[name]++
			lock.Unlock()
		}
	}
	ticker, began := time.NewTicker(period), time.Now()
	go count("sleep", func() { time.Sleep(period) })
	go count("ticker", func() { <-ticker.C })

	http.HandleFunc("/", func(out http.ResponseWriter, _ *http.Request) {
		lock.Lock()
		defer lock.Unlock()
		clocks := map[string]float64{
			"wall":  float64(time.Now().UnixMilli()) / 1000,
			"since": time.Since(began).Seconds(),
			"sub":   time.Now().Sub(began).Seconds(),
		}
		json.NewEncoder(out).Encode(map[string]any{"clocks": clocks, "timers": timers})
	})
	panic(http.ListenAndServe(os.Getenv("HOST")+":"+os.Getenv("PORT"), nil))
}
