// Closed-loop key-value load through etcd's Go client over gRPC, or through net/http for Consul's API.
//
//	kv_load etcd|consul ADDRESS put|get|txn CLIENTS DURATION
//
// Puts write new values of 100 bytes to 100 keys per client. Gets are linearizable reads of one key.
// A transaction writes such values to 64 of 6,400 keys.
// With KV_LOAD_PASSWORD, it logs in to etcd as the user "load" over TLS, trusting SSL_CERT_FILE.
// It prints the number of operations and their p99 latency in microseconds, and exits with 1 if one fails.
package main

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	timeout = 10 * time.Second
	txnKeys = 64
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type store struct {
	put func(key, value string)
	get func(key string)
	txn func(prefix, value string)
}

func etcd(ctx context.Context, address string) store {
	config := clientv3.Config{Endpoints: []string{address}}
	if password := os.Getenv("KV_LOAD_PASSWORD"); password != "" {
		config.TLS, config.Username, config.Password = &tls.Config{}, "load", password
	}
	client := must(clientv3.New(config))
	return store{
		put: func(key, value string) { must(client.Put(ctx, key, value)) },
		get: func(key string) { must(client.Get(ctx, key)) },
		txn: func(prefix, value string) {
			var puts []clientv3.Op
			for key := range txnKeys {
				puts = append(puts, clientv3.OpPut(prefix+strconv.Itoa(key), value))
			}
			must(client.Txn(ctx).Then(puts...).Commit())
		},
	}
}

func consul(ctx context.Context, address string, clients int) store {
	client := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients, DisableCompression: true}}
	send := func(method, path string, body io.Reader) {
		response := must(client.Do(must(http.NewRequestWithContext(ctx, method, "http://"+address+"/v1/"+path, body))))
		defer response.Body.Close()
		must(io.Copy(io.Discard, response.Body))
		if response.StatusCode != http.StatusOK {
			log.Fatalf("%s %s: %s", method, path, response.Status)
		}
	}
	return store{
		put: func(key, value string) { send(http.MethodPut, "kv/"+key, strings.NewReader(value)) },
		get: func(key string) { send(http.MethodGet, "kv/"+key+"?consistent", nil) },
		txn: func(prefix, value string) {
			encoded := base64.StdEncoding.EncodeToString([]byte(value))
			var sets []string
			for key := range txnKeys {
				sets = append(sets, `{"KV":{"Verb":"set","Key":"`+prefix+strconv.Itoa(key)+`","Value":"`+encoded+`"}}`)
			}
			send(http.MethodPut, "txn", strings.NewReader("["+strings.Join(sets, ",")+"]"))
		},
	}
}

// Consul's servers skip a write that changes nothing.
func newValue() string { return fmt.Sprintf("%0100d", time.Now().UnixNano()) }

func main() {
	if len(os.Args) != 6 || !slices.Contains([]string{"etcd", "consul"}, os.Args[1]) ||
		!slices.Contains([]string{"put", "get", "txn"}, os.Args[3]) {
		log.Fatal("usage: kv_load etcd|consul ADDRESS put|get|txn CLIENTS DURATION")
	}
	address, clients, duration := os.Args[2], must(strconv.Atoi(os.Args[4])), must(time.ParseDuration(os.Args[5]))
	if !must(netip.ParseAddrPort(address)).Addr().IsLoopback() {
		log.Fatal("the address must be on loopback")
	}
	ctx, cancel := context.WithTimeout(context.Background(), duration+timeout)
	defer cancel()
	target := consul(ctx, address, clients)
	if os.Args[1] == "etcd" {
		target = etcd(ctx, address)
	}
	target.put("read", newValue())

	latencies := make([][]time.Duration, clients)
	end := time.Now().Add(duration)
	var group sync.WaitGroup
	for client := range clients {
		group.Go(func() {
			for began := time.Now(); began.Before(end); began = time.Now() {
				key := fmt.Sprintf("k%d-%d", client, len(latencies[client])%100)
				switch os.Args[3] {
				case "get":
					target.get("read")
				case "put":
					target.put(key, newValue())
				default:
					target.txn(fmt.Sprintf("txn/%d/", (client*7+len(latencies[client]))%100), newValue())
				}
				latencies[client] = append(latencies[client], time.Since(began))
			}
		})
	}
	group.Wait()
	all := slices.Concat(latencies...)
	slices.Sort(all)
	fmt.Println(len(all), all[len(all)*99/100].Microseconds())
}
