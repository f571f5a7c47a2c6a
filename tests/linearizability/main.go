// Checks a history that record.py wrote for linearizability.
//
//	linearizability [-timeout 2m] [-at-least put=100,cas=10] [-html FILE] HISTORY
//
// It fails on a violation, on a timeout, and if too few operations of a kind succeeded.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

var (
	errViolation = errors.New("the history is not linearizable")
	errTimeout   = errors.New("the checker timed out")
	errTooFew    = errors.New("too few operations succeeded")
)

func readHistory(in io.Reader) ([]Operation, error) {
	var history []Operation
	decoder := json.NewDecoder(in)
	decoder.DisallowUnknownFields()
	for {
		var op Operation
		if err := decoder.Decode(&op); err == io.EOF {
			return history, nil
		} else if err != nil {
			return nil, fmt.Errorf("operation %d: %w", len(history)+1, err)
		}
		if op.Return < op.Call || (op.Outcome != succeeded && op.Outcome != rejected && op.Outcome != unknown) {
			return nil, fmt.Errorf("operation %d: invalid times or outcome", len(history)+1)
		}
		for _, values := range []map[string]string{op.Read, op.Expect, op.Write} {
			for key := range values {
				if position(key) < 0 {
					return nil, fmt.Errorf("operation %d: unknown key %q", len(history)+1, key)
				}
			}
		}
		history = append(history, op)
	}
}

func countSuccesses(history []Operation) map[string]int {
	counts := map[string]int{}
	for _, op := range history {
		if op.Outcome == succeeded {
			counts[op.Kind]++
		}
	}
	return counts
}

// requireSuccesses takes a list such as "put=100,cas=10".
func requireSuccesses(history []Operation, atLeast string) error {
	counts := countSuccesses(history)
	for _, demand := range strings.FieldsFunc(atLeast, func(c rune) bool { return c == ',' }) {
		kind, number, _ := strings.Cut(demand, "=")
		least, err := strconv.Atoi(number)
		if err != nil {
			return fmt.Errorf("-at-least: %q is not KIND=NUMBER", demand)
		}
		if counts[kind] < least {
			return fmt.Errorf("%w: %d of kind %s, expected %d", errTooFew, counts[kind], kind, least)
		}
	}
	return nil
}

// firstStuck describes the operation that returned first among those outside the longest linearization.
func firstStuck(operations []porcupine.Operation, info porcupine.LinearizationInfo) string {
	var longest []int
	for _, partition := range info.PartialLinearizations() {
		for _, order := range partition {
			if len(order) > len(longest) {
				longest = order
			}
		}
	}
	placed, reached := map[int]bool{}, state{}
	for _, at := range longest {
		placed[at] = true
		_, reached = step(reached, operations[at].Input.(*Operation))
	}
	stuck := -1
	for at, op := range operations {
		if !placed[at] && (stuck < 0 || op.Return < operations[stuck].Return) {
			stuck = at
		}
	}
	return fmt.Sprintf("the longest linearization ends in state %q, before %s", reached.values, model.DescribeOperation(operations[stuck].Input, nil))
}

func check(history []Operation, timeout time.Duration, htmlPath string) error {
	operations := prepare(history)
	switch porcupine.CheckOperationsTimeout(model, operations, timeout) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return errTimeout
	}
	// Far slower, but it reaches the violation early and its partial result is enough.
	_, info := porcupine.CheckOperationsVerbose(model, operations, timeout/4)
	err := fmt.Errorf("%w: %s", errViolation, firstStuck(operations, info))
	if htmlPath != "" {
		err = errors.Join(err, porcupine.VisualizePath(model, info, htmlPath))
	}
	return err
}

func run() error {
	timeout := flag.Duration("timeout", 2*time.Minute, "of the search")
	atLeast := flag.String("at-least", "", "successful operations by kind, as KIND=NUMBER,...")
	htmlPath := flag.String("html", "", "where to draw a violation")
	flag.Parse()
	if flag.NArg() != 1 {
		return errors.New("expected the path of one history")
	}
	file, err := os.Open(flag.Arg(0))
	if err != nil {
		return err
	}
	defer file.Close()
	history, err := readHistory(file)
	if err != nil {
		return err
	}
	fmt.Println(len(history), "operations; succeeded:", countSuccesses(history))
	return errors.Join(check(history, *timeout, *htmlPath), requireSuccesses(history, *atLeast))
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
