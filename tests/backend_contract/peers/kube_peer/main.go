// Uses client-go beside the library. The cluster is that of KUBECONFIG.
//
//	kube_peer NAMESPACE elect LEASE IDENTITY   campaigns again and again, and prints when it leads and when it stops
//	kube_peer NAMESPACE observe SERVICE        runs an informer, and prints when each new address arrived
//
// It ends when its standard input is closed.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	discovery "k8s.io/client-go/kubernetes/typed/discovery/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func elect(config *rest.Config, namespace, lease, identity string) {
	for {
		leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
			Lock: &resourcelock.LeaseLock{
				LeaseMeta:  metav1.ObjectMeta{Namespace: namespace, Name: lease},
				Client:     must(coordination.NewForConfig(config)),
				LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
			},
			LeaseDuration: 4 * time.Second,
			RenewDeadline: 2 * time.Second,
			RetryPeriod:   250 * time.Millisecond,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { fmt.Println("leads", time.Now().UnixNano()) },
				OnStoppedLeading: func() { fmt.Println("stopped", time.Now().UnixNano()) },
			},
		})
	}
}

func observe(config *rest.Config, namespace, service string) {
	config.ContentType = "application/vnd.kubernetes.protobuf" // as Kubernetes' own components use
	client := must(discovery.NewForConfig(config)).RESTClient()
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewFilteredListWatchFromClient(client, "endpointslices", namespace, func(options *metav1.ListOptions) {
			options.LabelSelector = discoveryv1.LabelServiceName + "=" + service
		}),
		ObjectType: &discoveryv1.EndpointSlice{},
		Handler: cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, after any) {
			now := time.Now().UnixNano()
			old := map[string]bool{}
			for _, endpoint := range before.(*discoveryv1.EndpointSlice).Endpoints {
				old[endpoint.Addresses[0]] = true
			}
			for _, endpoint := range after.(*discoveryv1.EndpointSlice).Endpoints {
				if !old[endpoint.Addresses[0]] {
					fmt.Println("seen", endpoint.Addresses[0], now)
				}
			}
		}},
	})
	go informer.Run(nil)
	cache.WaitForCacheSync(nil, informer.HasSynced)
	count := 0
	for _, slice := range store.List() {
		count += len(slice.(*discoveryv1.EndpointSlice).Endpoints)
	}
	fmt.Println("ready", count)
}

func main() {
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	switch os.Args[2] {
	case "elect":
		go elect(config, os.Args[1], os.Args[3], os.Args[4])
	case "observe":
		go observe(config, os.Args[1], os.Args[3])
	default:
		log.Fatalf("unknown command %q", os.Args[2])
	}
	must(io.Copy(io.Discard, os.Stdin))
}
