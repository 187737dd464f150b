// Increments one key of etcd with a compare-and-swap loop, and prints the number of successes.
// A failed transaction returns the current value, so each attempt takes one request.
// Usage: ADDRESS CALLERS SECONDS
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/clientv3"
)

const key = "counter"

func count(client *etcd.Client, end time.Time, successes *atomic.Int64) {
	var value, revision int64
	for time.Now().Before(end) {
		response, err := client.Txn(context.Background()).If(etcd.Compare(etcd.ModRevision(key), "=", revision)).
			Then(etcd.OpPut(key, strconv.FormatInt(value+1, 10))).Else(etcd.OpGet(key)).Commit()
		if err != nil {
			log.Fatal(err)
		}
		if response.Succeeded {
			successes.Add(1)
			value, revision = value+1, response.Header.Revision
			continue
		}
		current := response.Responses[0].GetResponseRange().Kvs[0]
		value, _ = strconv.ParseInt(string(current.Value), 10, 64)
		revision = current.ModRevision
	}
}

func main() {
	callers, _ := strconv.Atoi(os.Args[2])
	seconds, _ := strconv.Atoi(os.Args[3])
	client, err := etcd.New(etcd.Config{Endpoints: []string{os.Args[1]}})
	if err != nil {
		log.Fatal(err)
	}
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	var successes atomic.Int64
	var running sync.WaitGroup
	for i := 0; i < callers; i++ {
		running.Add(1)
		go func() {
			defer running.Done()
			count(client, end, &successes)
		}()
	}
	running.Wait()
	fmt.Println(successes.Load())
}
