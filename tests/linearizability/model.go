package main

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"
)

// The keys of a history. Every write has a value of its own; only a restore repeats values.
// The value of the lock ends with "@SESSION" while that session holds it. When the session ends, that
// becomes "/SESSION".
var keys = [...]string{"a", "b", "c", "lock"}

const (
	succeeded = "ok"
	rejected  = "rejected" // its condition was false, and it changed nothing
	unknown   = "unknown"  // it may take effect at any time after its call, or never

	unseenValue = "?" // written by an operation with an unknown outcome that nobody read
)

// Operation is one line of a history. It reads, checks its condition and writes in one step.
type Operation struct {
	Kind    string            `json:"kind"`
	Client  int               `json:"client"`
	Agent   string            `json:"agent"`
	Call    int64             `json:"call"`
	Return  int64             `json:"return"`
	Outcome string            `json:"outcome"`
	Read    map[string]string `json:"read,omitempty"`
	Expect  map[string]string `json:"expect,omitempty"`  // check-and-set
	Acquire string            `json:"acquire,omitempty"` // a session
	Release string            `json:"release,omitempty"`
	Destroy string            `json:"destroy,omitempty"`
	Write   map[string]string `json:"write,omitempty"`

	unseen bool
}

type state struct {
	values [len(keys)]string
	// Unseen writes that were called and may still take effect.
	unseen [len(keys)]int
}

func position(key string) int { return slices.Index(keys[:], key) }

// condition reports whether the operation may proceed, and which keys decide that.
func (op *Operation) condition(s state) (holds bool, deciding []int) {
	holds = true
	for at, key := range keys {
		if value, expected := op.Expect[key]; expected {
			holds = holds && s.values[at] == value
			deciding = append(deciding, at)
		}
	}
	if op.Acquire != "" || op.Release != "" {
		at := position("lock")
		_, holder, _ := strings.Cut(s.values[at], "@")
		mayAcquire := op.Acquire != "" && (holder == "" || holder == op.Acquire)
		mayRelease := op.Release != "" && holder == op.Release
		holds = holds && s.values[at] != unseenValue && (mayAcquire || mayRelease)
		deciding = append(deciding, at)
	}
	return holds, deciding
}

func step(s state, op *Operation) (bool, state) {
	if op.unseen {
		for key := range op.Write {
			s.unseen[position(key)]++
		}
		return true, s
	}
	if op.Destroy != "" {
		at := position("lock")
		if value, holder, _ := strings.Cut(s.values[at], "@"); holder == op.Destroy {
			s.values[at] = value + "/" + holder
		}
		return true, s
	}
	holds, deciding := op.condition(s)
	if op.Outcome == rejected {
		if !holds {
			return true, s
		}
		for _, at := range deciding {
			if s.unseen[at] > 0 {
				s.unseen[at]--
				s.values[at] = unseenValue
				return true, s
			}
		}
		return false, s
	}
	for key, value := range op.Read {
		holds = holds && s.values[position(key)] == value
	}
	for key, value := range op.Write {
		s.values[position(key)] = value
	}
	return holds, s
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, input, _ any) (bool, any) { return step(s.(state), input.(*Operation)) },
	DescribeOperation: func(input, _ any) string {
		text, _ := json.Marshal(input)
		return string(text)
	},
	DescribeState: func(s any) string { return fmt.Sprint(s) },
}

// prepare resolves unknown outcomes, because each open operation would double the search.
//
// A write whose value was seen took effect before it was first seen. Any other can show only as
// the rejection of a later operation, since a successful condition names the value that it saw:
// it is counted in the state from its call on. A restore or the end of a session stays open until
// the end of the history, where it has no effect on any other operation.
func prepare(history []Operation) []porcupine.Operation {
	firstSeen := map[[2]string]int64{}
	for _, op := range history {
		if op.Outcome != succeeded {
			continue
		}
		for _, values := range []map[string]string{op.Read, op.Expect} {
			for key, value := range values {
				if at, seen := firstSeen[[2]string{key, value}]; !seen || op.Return < at {
					firstSeen[[2]string{key, value}] = op.Return
				}
			}
		}
	}
	var prepared []porcupine.Operation
	for _, op := range history {
		if op.Outcome == unknown {
			op.resolve(firstSeen)
		}
		prepared = append(prepared, porcupine.Operation{ClientId: op.Client, Input: &op, Call: op.Call, Return: op.Return})
	}
	return prepared
}

func (op *Operation) resolve(firstSeen map[[2]string]int64) {
	op.Return = math.MaxInt64
	if op.Kind == "restore" || op.Destroy != "" {
		return
	}
	for key, value := range op.Write {
		if seenAt, seen := firstSeen[[2]string{key, value}]; seen {
			op.Return = min(op.Return, max(seenAt, op.Call))
		}
	}
	if op.Return == math.MaxInt64 {
		op.Return, op.unseen = op.Call, true
	}
	// The lock's previous value was lost with the response, and may be an unseen one.
	op.Acquire, op.Release = "", ""
}
