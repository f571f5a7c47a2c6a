// Command watcher runs HashiCorp's connection manager, as consul-dataplane and the controllers of
// consul-k8s do. It prints a line for each connection, and logs out on SIGTERM.
//
//	watcher ADDRESS AUTH_METHOD BEARER_TOKEN
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/hashicorp/consul-server-connection-manager/discovery"
	"github.com/hashicorp/go-hclog"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: watcher ADDRESS AUTH_METHOD BEARER_TOKEN")
	}
	watcher, err := discovery.NewWatcher(context.Background(), discovery.Config{
		Addresses: os.Args[1],
		GRPCPort:  8502,
		Credentials: discovery.Credentials{
			Type:  discovery.CredentialsTypeLogin,
			Login: discovery.LoginCredential{AuthMethod: os.Args[2], BearerToken: os.Args[3]},
		},
	}, hclog.New(&hclog.LoggerOptions{Level: hclog.Debug}))
	if err != nil {
		log.Fatal(err)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	states := watcher.Subscribe()
	go watcher.Run()
	defer watcher.Stop()
	for {
		select {
		case state := <-states:
			fmt.Println("CONNECTED", state.Address.IP, state.Token)
		case <-stop:
			return
		}
	}
}
