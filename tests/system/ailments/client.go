// usage: client PREFIX TIMEOUT LEASE ENDPOINT...
//
// One client of etcd's Go library, for clients.py. Each line of the input is "ID write KEY", "ID read KEY",
// "ID renew -" or "ID hold SECONDS". The response is the same ID, and "ok" or an error. The watch of PREFIX prints
// "event KEY".
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

var timeout time.Duration
var client *etcd.Client
var lease int64

// As in Kubernetes, the watch requires a leader, and begins again if the library gives it up.
func watch(prefix string, created chan<- bool) {
	next := int64(1)
	for ; ; time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithCancel(etcd.WithRequireLeader(context.Background()))
		for response := range client.Watch(ctx, prefix, etcd.WithPrefix(), etcd.WithRev(next), etcd.WithCreatedNotify()) {
			if response.Created && created != nil {
				close(created)
				created = nil
			}
			for _, event := range response.Events {
				fmt.Println("event", string(event.Kv.Key))
				next = event.Kv.ModRevision + 1
			}
		}
		cancel()
	}
}

// KeepAliveOnce would open a new stream each time. KeepAlive stays on one stream, and so on one node.
func renew(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses, err := client.KeepAlive(ctx, etcd.LeaseID(lease))
	if err != nil {
		return err
	}
	err = errors.New("no renewal")
	for range responses {
		err = nil
		cancel()
	}
	return err
}

// Keeps a new lease alive, as a session does. It succeeds when the library gives the lease up, which the library also
// does on its own if it has had no response for a whole TTL.
func hold(ctx context.Context, seconds string) error {
	ttl, _ := strconv.ParseInt(seconds, 10, 64)
	granted, err := client.Grant(ctx, ttl)
	if err != nil {
		return err
	}
	responses, err := client.KeepAlive(context.Background(), granted.ID)
	if err != nil {
		return err
	}
	for range responses {
	}
	return nil
}

func do(verb, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	switch verb {
	case "write":
		_, err := client.Put(ctx, key, strings.Repeat("v", 1000))
		return err
	case "read":
		response, err := client.Get(ctx, key)
		if err == nil && response.Count == 0 {
			return errors.New("missing")
		}
		return err
	case "hold":
		return hold(ctx, key)
	}
	return renew(ctx)
}

func main() {
	var err error
	timeout, _ = time.ParseDuration(os.Args[2])
	lease, _ = strconv.ParseInt(os.Args[3], 10, 64)
	// gRPC allows no shorter time between pings.
	client, err = etcd.New(etcd.Config{Endpoints: os.Args[4:5], DialKeepAliveTime: 10 * time.Second,
		DialKeepAliveTimeout: timeout})
	if err != nil {
		panic(err)
	}
	// Both streams begin on the first endpoint.
	created := make(chan bool)
	go watch(os.Args[1], created)
	<-created
	for do("renew", "") != nil {
	}
	client.SetEndpoints(os.Args[4:]...)
	for {
		var id, verb, key string
		if _, err := fmt.Scanln(&id, &verb, &key); err != nil {
			return
		}
		go func() {
			if err := do(verb, key); err != nil {
				fmt.Printf("%s %q\n", id, err)
			} else {
				fmt.Println(id, "ok")
			}
		}()
	}
}
