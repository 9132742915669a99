// Reads the operations on one register from standard input, as client.mjs prints them, and asks Porcupine whether they
// are linearizable. It prints the verdict as JSON, or exits with an error if it can't give one.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// A history with fewer answered reads, or fewer answered writes, proves too little.
	answersMin = 20
	timeout    = 20 * time.Second
)

type operation struct {
	Kind  string // "read" or "write"
	Wrote string // unique to this write
	Saw   string // what a read returned, or a write replaced
	Start int64
	End   int64 // 0 without an answer
	index int   // its position in the input
}

func (op operation) answered() bool { return op.End != 0 }

type verdict struct {
	Linearizable bool `json:"linearizable"`
	// The position of the earliest answer that the longest valid order leaves out.
	StuckAt int `json:"stuckAt"`
}

var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		legal := !op.answered() || op.Saw == state
		if op.Kind == "write" {
			return legal, op.Wrote
		}
		return legal, state
	},
}

func main() {
	log.SetFlags(0)
	ops := readOperations(os.Stdin)
	answers := map[string]int{}
	for _, op := range ops {
		if op.answered() {
			answers[op.Kind]++
		}
	}
	if min(answers["read"], answers["write"]) < answersMin {
		log.Fatalf("only %d reads and %d writes were answered", answers["read"], answers["write"])
	}

	history := toHistory(ops)
	result, info := porcupine.CheckOperationsVerbose(register, history, timeout)
	if result == porcupine.Unknown {
		log.Fatalf("Porcupine found no answer within %v", timeout)
	}
	out := verdict{Linearizable: result == porcupine.Ok}
	if !out.Linearizable {
		out.StuckAt = firstUnexplained(history, info)
	}
	if err := json.NewEncoder(os.Stdout).Encode(out); err != nil {
		log.Fatal(err)
	}
}

func readOperations(input io.Reader) []operation {
	var ops []operation
	for decoder := json.NewDecoder(input); ; {
		op := operation{index: len(ops)}
		if err := decoder.Decode(&op); errors.Is(err, io.EOF) {
			return ops
		} else if err != nil {
			log.Fatalf("operation %d: %v", len(ops)+1, err)
		}
		ops = append(ops, op)
	}
}

// A write without an answer may take effect at any later time, or never, so it has no end. Each of those can double the
// search. One whose value nobody saw can always be ordered last, so leaving it out doesn't change the verdict.
func toHistory(ops []operation) []porcupine.Operation {
	seen := map[string]bool{}
	for _, op := range ops {
		if op.answered() {
			seen[op.Saw] = true
		}
	}
	var history []porcupine.Operation
	for _, op := range ops {
		if op.answered() {
			history = append(history, porcupine.Operation{Input: op, Call: op.Start, Return: op.End})
		} else if op.Kind == "write" && seen[op.Wrote] {
			history = append(history, porcupine.Operation{Input: op, Call: op.Start, Return: math.MaxInt64})
		}
	}
	return history
}

func firstUnexplained(history []porcupine.Operation, info porcupine.LinearizationInfo) int {
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	first := porcupine.Operation{Return: math.MaxInt64}
	for i, op := range history {
		if op.Return <= first.Return && !slices.Contains(longest, i) {
			first = op
		}
	}
	return first.Input.(operation).index
}
