// The commands that scale.py sends.
package main

import (
	"context"
	"crypto/sha256"
	"io"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"../objects"
	etcd "go.etcd.io/etcd/clientv3"
)

const (
	leaseClients = 256
	leasesEach   = 200
)

var (
	nodeLeases = kind{prefix: "/registry/leases/large/", bytes: 500}
	stopWriter func() result
)

func init() {
	commands["start writer"] = startWriter
	commands["stop writer"] = func(command) (result, error) { return stopWriter(), nil }
	commands["put"] = putShuffled
	commands["list"] = listAll
	commands["backup"] = backUp
	commands["compact"] = compactAll
	commands["leases"] = updateLeases
}

// startWriter sends puts at a fixed rate, and repeats those that fail. A latency counts from when the put was due.
// It renews the Leases of c.Nodes nodes, or else a few keys once a second.
func startWriter(c command) (result, error) {
	keys, period := updatedKeys, time.Second/updatedKeys
	if c.Nodes > 0 {
		keys, period = c.Nodes, leases.period/time.Duration(c.Nodes)
	}
	client := c.connect()
	running, stop := context.WithCancel(context.Background())
	ctx, giveUp := context.WithCancel(context.Background())
	var all sync.WaitGroup
	var reporting sync.Mutex
	var latencies []time.Duration
	var failures atomic.Int64
	write := func(key string, due time.Time) {
		defer all.Done()
		for ctx.Err() == nil {
			if _, err := client.Put(ctx, key, leases.value(due.Sub(epoch))); err == nil {
				break
			}
			failures.Add(1)
			pause(ctx, 100*time.Millisecond)
		}
		reporting.Lock()
		defer reporting.Unlock()
		latencies = append(latencies, time.Since(due))
	}
	all.Add(1)
	go func() {
		defer all.Done()
		for i, due := 0, time.Now(); pause(running, time.Until(due)) == nil; i, due = i+1, due.Add(period) {
			all.Add(1)
			go write(leases.key(i%keys), due)
		}
	}()
	stopWriter = func() result {
		defer client.Close()
		stop()
		defer time.AfterFunc(c.patience(), giveUp).Stop()
		all.Wait()
		writes, slow := percentile(99, [][]time.Duration{latencies})
		_, longest := percentile(100, [][]time.Duration{latencies})
		return result{"writes": writes, "p99_ms": slow, "max_ms": longest, "failed_writes": failures.Load()}
	}
	return result{}, nil
}

// putShuffled writes c.Overwrites of the objects, in random order.
func putShuffled(c command) (result, error) {
	random := rand.New(rand.NewSource(int64(c.Overwrites)))
	order, bytes := random.Perm(c.Objects), make([]byte, pods.bytes)
	random.Read(bytes)
	value := string(bytes)
	return result{}, putAll(c.client(""), 0, c.Overwrites,
		func(i int) etcd.Op { return etcd.OpPut(objects.Key(order[i]), value) }, func(int, int64) {})
}

// listAll reports how far it came in the given time.
func listAll(c command) (result, error) {
	ctx, cancel := limited(c.duration())
	defer cancel()
	var listed atomic.Int64
	err := listFrom(ctx, c.client(""), c.Objects, 0, &listed)
	if ctx.Err() != nil {
		return result{"unfinished": true, "listed": listed.Load()}, nil
	}
	return result{"listed": listed.Load()}, err
}

func backUp(c command) (result, error) {
	stream, err := c.client("").Snapshot(context.Background())
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	size, err := io.Copy(sha256.New(), stream)
	return result{"backup_gb": float64(size) / 1e9}, err
}

func compactAll(c command) (result, error) {
	marker, err := c.client("").Put(context.Background(), "compact_rev_key", "")
	if err == nil {
		_, err = c.client("").Compact(context.Background(), marker.Header.Revision, etcd.WithCompactPhysical())
	}
	return result{}, err
}

// updateLeases sends compare-and-swaps as fast as the store takes them. With 0 seconds, it creates the objects.
func updateLeases(c command) (result, error) {
	if c.Seconds == 0 {
		known["leases"] = make([]int64, leaseClients*leasesEach)
		return result{}, putAll(c.client(""), 0, leaseClients*leasesEach,
			func(i int) etcd.Op { return etcd.OpPut(nodeLeases.key(i), nodeLeases.value(0)) },
			func(i int, revision int64) { known["leases"][i] = revision })
	}
	client, revisions, start := c.client(""), known["leases"], time.Now()
	var updates atomic.Int64
	err := parallel(leaseClients, func(worker int) error {
		for time.Since(start) < c.duration() {
			i := rand.Intn(leasesEach)*leaseClients + worker
			value := nodeLeases.value(time.Since(epoch)) // an unchanged value would take no space in the history
			revision, newer, err := swap(context.Background(), client, nodeLeases.key(i), value, revisions[i])
			if err != nil {
				return err
			} else if newer != nil {
				return wrong("%q has changed", newer.Key)
			}
			revisions[i] = revision
			updates.Add(1)
		}
		return nil
	})
	return result{"updates": updates.Load(), "per_second": float64(updates.Load()) / time.Since(start).Seconds()}, err
}
