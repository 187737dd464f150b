// Small updates at a fixed rate beside clients that list a large store. Each latency counts from the time at which
// the update was due.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"../objects"
	etcd "go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

const (
	listers     = 4
	updatedKeys = 100 // each once a second
)

// scatter stores the objects in random order, as a cluster does, so that a list does not read the file in sequence.
func scatter(c command) (result, error) {
	random := rand.New(rand.NewSource(1)) // all stores get the same order
	order, value := random.Perm(c.Objects), make([]byte, pods.bytes)
	random.Read(value)
	return result{}, putAll(c.client(""), 0, c.Objects+updatedKeys, func(i int) etcd.Op {
		if i >= c.Objects {
			return etcd.OpPut(leases.key(i-c.Objects), leases.value(0))
		}
		return etcd.OpPut(objects.Key(order[i]), podOr(order[i], string(value)))
	}, func(int, int64) {})
}

func checkScattered(object *mvccpb.KeyValue) error {
	pod := objects.Pod(objects.Number(object.Key))
	if pod == "" {
		return pods.check(object)
	} else if string(object.Value) != pod {
		return wrong("%q has another value", object.Key)
	}
	return nil
}

// listFrom reads the objects of a namespace and of all later ones, and counts them as they arrive.
func listFrom(ctx context.Context, client *etcd.Client, all, first int, listed *atomic.Int64) error {
	count := 0
	for each := first; each < objects.Namespaces; each++ {
		count += objects.CountIn(each, all)
	}
	return readPages(ctx, client, objects.Namespace(first), etcd.GetPrefixRangeEnd(objects.Prefix), 0, count, pageObjects,
		func(object *mvccpb.KeyValue) error { listed.Add(1); return checkScattered(object) })
}

// pace starts so many requests a second until `running` ends. It waits for those in flight, because they may be the slowest.
func pace(running context.Context, rate int, request func(i int, due time.Time) error) (
	latencies []time.Duration, failure error) {
	var all sync.WaitGroup
	var reporting sync.Mutex
	interval := time.Second / time.Duration(rate)
	for i, due := 0, time.Now(); pause(running, time.Until(due)) == nil; i, due = i+1, due.Add(interval) {
		all.Add(1)
		go func(i int, due time.Time) {
			defer all.Done()
			err := request(i, due)
			reporting.Lock()
			defer reporting.Unlock()
			if latencies = append(latencies, time.Since(due)); err != nil {
				failure = err
			}
		}(i, due)
	}
	all.Wait()
	return
}

// overwrite is a transaction with one comparison and one put, like the API server's update. It returns the revision.
func overwrite(ctx context.Context, client *etcd.Client, key, value string) (int64, error) {
	response, err := client.Txn(ctx).If(etcd.Compare(etcd.ModRevision(key), ">", 0)).Then(etcd.OpPut(key, value)).Commit()
	if err != nil {
		return 0, err
	}
	if !response.Succeeded {
		return 0, wrong("%q is missing", key)
	}
	return response.Header.Revision, nil
}

// beside runs for the given time. With c.Started, it also runs until the first client has a complete list.
func beside(c command) (result, error) {
	ctx, cancel := limited(c.duration() + c.patience())
	defer cancel()
	running, stop := context.WithCancel(ctx)
	defer stop()
	var listed, complete atomic.Int64 // the latter in nanoseconds since 1970
	var latencies []time.Duration
	figures, start := result{}, time.Now()
	tasks := []func(*etcd.Client) error{func(client *etcd.Client) (err error) {
		latencies, err = pace(running, updatedKeys, func(i int, _ time.Time) error {
			_, err := overwrite(ctx, client, leases.key(i%updatedKeys), leases.value(0))
			return err
		})
		return err
	}, func(*etcd.Client) error {
		for time.Since(start) < c.duration() || c.Started > 0 && complete.Load() == 0 {
			if err := pause(running, 10*time.Millisecond); err != nil {
				return ctx.Err() // nil if another task has failed
			}
		}
		figures["per_second"] = float64(listed.Load()) / time.Since(start).Seconds()
		return nil
	}}
	for i := 0; i < listers; i++ {
		first := i * objects.Namespaces / listers
		isTimed := first == 0
		tasks = append(tasks, func(client *etcd.Client) error {
			for ; ; first = 0 {
				if err := listFrom(running, client, c.Objects, first, &listed); running.Err() != nil {
					return nil
				} else if err != nil {
					return fmt.Errorf("in a list: %w", err)
				}
				if isTimed {
					complete.CompareAndSwap(0, time.Now().UnixNano())
				}
			}
		})
	}
	err := parallel(len(tasks), func(i int) error {
		client := c.connect() // an older connection would still be waiting to retry after the restart
		defer client.Close()
		defer stop()
		return tasks[i](client)
	})
	groups := [][]time.Duration{latencies}
	figures["operations"], figures["p99_ms"] = percentile(99, groups)
	_, figures["max_ms"] = percentile(100, groups)
	if c.Started > 0 {
		figures["listed_s"] = float64(complete.Load())/1e9 - c.Started
	}
	return figures, err
}
