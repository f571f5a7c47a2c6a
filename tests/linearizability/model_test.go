package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

type values = map[string]string

func put(key, value, outcome string) Operation {
	return Operation{Kind: "put", Outcome: outcome, Write: values{key: value}}
}

func get(seen values) Operation { return Operation{Kind: "get", Outcome: succeeded, Read: seen} }

func cas(expected, value, outcome string) Operation {
	return Operation{Kind: "cas", Outcome: outcome, Expect: values{"a": expected}, Write: values{"a": value}}
}

func acquire(session, outcome string) Operation {
	return Operation{Outcome: outcome, Acquire: session, Write: values{"lock": "1@" + session}}
}

func release(session, outcome string) Operation {
	return Operation{Outcome: outcome, Release: session, Write: values{"lock": "2"}}
}

func destroy(session, outcome string) Operation { return Operation{Outcome: outcome, Destroy: session} }

func write(kind, outcome, a, b string) Operation {
	return Operation{Kind: kind, Outcome: outcome, Write: values{"a": a, "b": b}}
}

// inTurn runs the operations one after another.
func inTurn(history ...Operation) []Operation {
	for at := range history {
		history[at].Call, history[at].Return = int64(10*at), int64(10*at+5)
	}
	return history
}

func TestHistories(t *testing.T) {
	one, two := put("a", "1", succeeded), put("a", "2", succeeded)
	sawOne, sawTwo := get(values{"a": "1"}), get(values{"a": "2"})
	overlapping := inTurn(one, two, sawOne)
	overlapping[1].Return = 100
	good := map[string][]Operation{
		"a read during a write":         overlapping,
		"an unknown write, late":        inTurn(one, put("a", "2", unknown), sawOne, sawTwo),
		"an unknown write, never":       inTurn(one, put("a", "2", unknown), sawOne),
		"a CAS against an unseen write": inTurn(one, put("a", "2", unknown), cas("1", "3", rejected)),
		"a lock that changes hands":     inTurn(acquire("x", succeeded), acquire("y", rejected), release("y", rejected), release("x", succeeded), acquire("y", succeeded)),
		"a lock after unknown changes":  inTurn(acquire("x", succeeded), release("x", unknown), acquire("y", unknown), get(values{"lock": "1@y"})),
		"a session that ends":           inTurn(acquire("x", succeeded), destroy("x", succeeded), get(values{"lock": "1/x"}), acquire("y", succeeded)),
		"an unknown session end, late":  inTurn(acquire("x", succeeded), destroy("x", unknown), acquire("y", rejected), acquire("y", succeeded)),
		"a restore":                     inTurn(one, two, write("restore", succeeded, "1", ""), sawOne),
		"an unknown restore, late":      inTurn(one, two, write("restore", unknown, "1", ""), sawTwo, sawOne),
		"an unknown restore, never":     inTurn(one, two, write("restore", unknown, "1", ""), sawTwo),
	}
	bad := map[string][]Operation{
		"a stale read":                    inTurn(one, two, sawOne),
		"a lost write":                    inTurn(one, get(values{"a": ""})),
		"a value from nowhere":            inTurn(one, sawTwo),
		"a value before its write":        inTurn(one, sawTwo, put("a", "2", unknown)),
		"an unknown write that is undone": inTurn(one, put("a", "2", unknown), sawTwo, sawOne),
		"a rejected write that is seen":   inTurn(one, cas("0", "2", rejected), sawTwo),
		"two winners of a CAS":            inTurn(one, cas("1", "2", succeeded), cas("1", "3", succeeded)),
		"a CAS rejected without cause":    inTurn(one, cas("1", "2", rejected)),
		"an unseen write that is undone":  inTurn(one, put("a", "2", unknown), cas("1", "3", rejected), sawOne),
		"half of a transaction":           inTurn(write("txn", unknown, "1", "1"), get(values{"a": "1", "b": ""})),
		"two holders of a lock":           inTurn(acquire("x", succeeded), acquire("z", unknown), acquire("y", succeeded)),
		"a release by another session":    inTurn(acquire("x", succeeded), release("y", succeeded)),
		"a free lock that is refused":     inTurn(acquire("x", rejected)),
		"a lock that outlives its holder": inTurn(acquire("x", succeeded), destroy("x", succeeded), get(values{"lock": "1@x"})),
		"a lock freed by another's end":   inTurn(acquire("x", succeeded), destroy("z", succeeded), acquire("y", succeeded)),
		"a session that ends by itself":   inTurn(acquire("x", succeeded), get(values{"lock": "1/x"})),
		"a restore without effect":        inTurn(one, two, write("restore", succeeded, "1", ""), sawTwo),
		"half of a restore":               inTurn(one, write("txn", succeeded, "2", "2"), write("restore", unknown, "1", ""), get(values{"a": "1", "b": "2"})),
		"a restore at one server only":    inTurn(one, two, write("restore", unknown, "1", ""), sawOne, sawTwo),
	}
	for name, history := range good {
		if err := check(history, time.Minute, ""); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, history := range bad {
		if err := check(history, time.Minute, ""); !errors.Is(err, errViolation) {
			t.Errorf("%s: expected a violation, got %v", name, err)
		}
	}
}

func TestManyUnknownWritesHideNoViolation(t *testing.T) {
	history := []Operation{put("a", "1", succeeded), put("a", "2", succeeded)}
	for number := range 500 {
		history = append(history, put("a", fmt.Sprint("unknown", number), unknown))
	}
	if err := check(inTurn(append(history, get(values{"a": "1"}))...), time.Minute, ""); !errors.Is(err, errViolation) {
		t.Errorf("expected a violation, got %v", err)
	}
}

func TestATimeoutFails(t *testing.T) {
	history := []Operation{get(values{"a": "from nowhere"})}
	for number := range 40 { // all at once
		history = append(history, put("a", fmt.Sprint(number), succeeded))
	}
	if err := check(history, 20*time.Millisecond, ""); !errors.Is(err, errTimeout) {
		t.Errorf("expected a timeout, got %v", err)
	}
}

func TestTooFewSuccessesFail(t *testing.T) {
	history := inTurn(put("a", "1", succeeded), put("a", "2", unknown))
	if err := requireSuccesses(history, "put=1"); err != nil {
		t.Error(err)
	}
	for _, atLeast := range []string{"put=2", "put=1,get=1"} {
		if err := requireSuccesses(history, atLeast); !errors.Is(err, errTooFew) {
			t.Errorf("%s: got %v", atLeast, err)
		}
	}
}

func TestMalformedHistoriesAreRefused(t *testing.T) {
	for _, text := range []string{`{`, `{"outcome":"maybe"}`, `{"outcome":"ok","call":2,"return":1}`, `{"outcome":"ok","read":{"z":""}}`, `{"outcome":"ok","raed":{}}`} {
		if _, err := readHistory(strings.NewReader(text)); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}
