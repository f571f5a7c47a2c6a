// Uses etcd's own Go client beside the library.
//
//	etcd_peer ADDRESS resolve TARGET   prints the addresses that etcd's gRPC resolver reports, one line per change
//	etcd_peer ADDRESS register KEY ADDRESS
//	etcd_peer ADDRESS observe TARGET   keeps all endpoints, and prints when each new address arrived
//
// It ends when its standard input is closed.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/url"
	"os"
	"sort"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	etcdresolver "go.etcd.io/etcd/client/v3/naming/resolver"
	"google.golang.org/grpc/resolver"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type printer struct{ resolver.ClientConn }

func (printer) UpdateState(state resolver.State) error {
	var addresses []string
	for _, endpoint := range state.Endpoints {
		addresses = append(addresses, endpoint.Addresses[0].Addr)
	}
	sort.Strings(addresses)
	fmt.Println("resolved", strings.Join(addresses, ","))
	return nil
}

func observe(client *clientv3.Client, target string) {
	known := map[string]endpoints.Endpoint{}
	manager := must(endpoints.NewManager(client, target))
	for updates := range must(manager.NewWatchChannel(context.Background())) {
		now, first := time.Now().UnixNano(), len(known) == 0
		for _, update := range updates {
			if update.Op == endpoints.Delete {
				delete(known, update.Key)
				continue
			}
			known[update.Key] = update.Endpoint
			if !first {
				fmt.Println("seen", strings.Split(update.Endpoint.Addr, ":")[0], now)
			}
		}
		if first {
			fmt.Println("ready", len(known))
		}
	}
}

func main() {
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{os.Args[1]}}))
	switch target := os.Args[3]; os.Args[2] {
	case "resolve":
		builder := must(etcdresolver.NewBuilder(client))
		must(builder.Build(resolver.Target{URL: url.URL{Path: "/" + target}}, printer{}, resolver.BuildOptions{}))
	case "register":
		manager := must(endpoints.NewManager(client, target[:strings.LastIndex(target, "/")]))
		must(0, manager.AddEndpoint(context.Background(), target, endpoints.Endpoint{Addr: os.Args[4]}))
		return
	case "observe":
		go observe(client, target)
	default:
		log.Fatalf("unknown command %q", os.Args[2])
	}
	must(io.Copy(io.Discard, os.Stdin))
}
