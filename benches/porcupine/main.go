// Porcupine itself, on a file of what `versus operations FOLDER` prints: how long it takes to judge
// each history, and whether it says the same as squall. `cargo xtask scorecard peers` builds and
// runs it if $PORCUPINE names a checkout.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// As in benches/src/files.rs.
const (
	runs  = 7
	lasts = 50 * time.Millisecond
)

type line struct {
	File         string
	Linearizable bool
	Operations   []operation
}

type operation struct {
	Begin, End int64
	// Of a store of texts; a register has none.
	Key string
	F   string
	// What was read or written; for a cas, what was expected.
	Value interface{}
	New   interface{}
	// Whether a cas was made; nil if nobody knows.
	Was *bool
}

func step(state, input, _ interface{}) (bool, interface{}) {
	op := input.(operation)
	switch op.F {
	case "read", "get":
		return state == op.Value, state
	case "write", "put":
		return true, op.Value
	case "append":
		return true, state.(string) + op.Value.(string)
	}
	isSo := state == op.Value
	if isSo {
		state = op.New
	}
	return op.Was == nil || *op.Was == isSo, state
}

func byKey(history []porcupine.Operation) [][]porcupine.Operation {
	places := map[string]int{}
	var parts [][]porcupine.Operation
	for _, op := range history {
		key := op.Input.(operation).Key
		place, isKnown := places[key]
		if !isKnown {
			place = len(parts)
			places[key] = place
			parts = append(parts, nil)
		}
		parts[place] = append(parts[place], op)
	}
	return parts
}

func judge(history line) error {
	var initial interface{} = 0.0
	ops := make([]porcupine.Operation, len(history.Operations))
	for i, op := range history.Operations {
		if op.Key != "" {
			initial = ""
		}
		ops[i] = porcupine.Operation{ClientId: i, Input: op, Call: op.Begin, Return: op.End}
	}
	model := porcupine.Model{
		Partition: byKey,
		Init:      func() interface{} { return initial },
		Step:      step,
	}
	least := math.Inf(1)
	begun := time.Now()
	for run := 1; run <= runs || time.Since(begun) < lasts; run++ {
		from := time.Now()
		said := porcupine.CheckOperations(model, ops)
		least = math.Min(least, time.Since(from).Seconds()*1000)
		if said != history.Linearizable {
			return fmt.Errorf("%s: squall %v, Porcupine %v", history.File, history.Linearizable, said)
		}
	}
	fmt.Printf("{\"file\":%q,\"porcupine\":%.4f}\n", history.File, least)
	return nil
}

func main() {
	file, err := os.Open(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<30)
	for lines.Scan() {
		var history line
		err := json.Unmarshal(lines.Bytes(), &history)
		if err == nil {
			err = judge(history)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}
