// The mixed workload: a cluster of simulated nodes that sends its requests at a fixed rate, however slow the store is.
// Each latency counts from the time at which the write was due.
package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

const (
	apiServers   = 3
	writers      = 2048        // for each kind; far more than a store within the latency limit keeps busy
	hopeless     = time.Second // a step ends early if a write cannot even be sent for so long
	deliveryTime = 30 * time.Second
	stride       = 1_000_003 // a prime, so that successive writes are scattered and reach all objects
)

type kind struct {
	prefix         string
	bytes, perNode int
	period         time.Duration // in which each node writes one object
}

var (
	leases = kind{"/registry/leases/kube-node-lease/", 400, 1, 10 * time.Second}
	pods   = kind{"/registry/pods/default/", 5000, 3, 20 * time.Second}
	epoch  = time.Now()
	known  = map[string][]int64{} // the revision of each object, by store and kind
)

func (k kind) key(number int) string { return fmt.Sprintf("%s%08d", k.prefix, number) }

// value begins with the time at which it was due.
func (k kind) value(due time.Duration) string {
	value := make([]byte, k.bytes)
	binary.BigEndian.PutUint64(value, uint64(due))
	return string(value)
}

func (k kind) check(object *mvccpb.KeyValue) error {
	if object == nil || len(object.Value) != k.bytes {
		return wrong("an object in %s is missing or has another size", k.prefix)
	}
	return nil
}

// A tally sums up writes or events, so that both can be compared.
type tally struct{ count, revisions atomic.Int64 }

func (t *tally) add(revision int64) { t.revisions.Add(revision); t.count.Add(1) }

// traffic is what happens to the objects of one kind in one step. Each API server has a client for each kind.
type traffic struct {
	kind
	clients    [apiServers]*etcd.Client
	revisions  []int64
	written    tally
	seen       [apiServers]tally
	writes     [writers][]time.Duration
	deliveries [apiServers][]time.Duration
}

// grow creates the missing objects. Those of nodes beyond c.Nodes stay in the store, unused.
func grow(c command, k kind) (*traffic, error) {
	t, name, count := &traffic{kind: k}, fmt.Sprint(k.prefix, c.Endpoints), c.Nodes*k.perNode
	for i := range t.clients {
		t.clients[i] = c.client(fmt.Sprint(k.prefix, i))
	}
	t.revisions = make([]int64, count)
	present := copy(t.revisions, known[name])
	err := putAll(t.clients[0], present, count, func(i int) etcd.Op { return etcd.OpPut(k.key(i), k.value(0)) },
		func(i int, revision int64) { t.revisions[i] = revision })
	if err == nil {
		known[name] = append(known[name], t.revisions[present:]...)
		t.revisions = known[name][:count]
	}
	return t, err
}

func (t *traffic) write(ctx context.Context, number int, due time.Duration) error {
	for slot := &t.revisions[number]; ; {
		revision, newer, err := swap(ctx, t.clients[number%apiServers], t.key(number), t.value(due), atomic.LoadInt64(slot))
		if err != nil {
			return err
		}
		if atomic.StoreInt64(slot, revision); newer == nil {
			t.written.add(revision)
			return nil
		}
	}
}

func (t *traffic) send(ctx context.Context, nodes int, start, duration time.Duration) error {
	interval := t.period / time.Duration(nodes)
	count := int(duration/interval) + 1
	queue := make(chan int, count)
	go func() {
		defer close(queue)
		for i := 0; i < count && ctx.Err() == nil; i++ {
			time.Sleep(start + time.Duration(i)*interval - time.Since(epoch))
			queue <- i
		}
	}()
	return parallel(writers, func(writer int) error {
		for i := range queue {
			due := start + time.Duration(i)*interval
			if time.Since(epoch)-due > hopeless {
				return errors.New("writes queue up")
			}
			if err := t.write(ctx, i*stride%len(t.revisions), due); err != nil {
				return err
			}
			t.writes[writer] = append(t.writes[writer], time.Since(epoch)-due)
		}
		return nil
	})
}

// receive ignores writes that an earlier step gave up on.
func (t *traffic) receive(server int, watch etcd.WatchChan, start time.Duration) error {
	var last int64
	for response := range watch {
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			if t.check(event.Kv) != nil || t.check(event.PrevKv) != nil || event.Kv.ModRevision <= last {
				return wrong("an event in %s after revision %d is incomplete or out of order", t.prefix, last)
			}
			last = event.Kv.ModRevision
			if due := time.Duration(binary.BigEndian.Uint64(event.Kv.Value)); due >= start {
				t.deliveries[server] = append(t.deliveries[server], time.Since(epoch)-due)
				t.seen[server].add(last)
			}
		}
	}
	return nil
}

func (t *traffic) awaitEvents(ctx context.Context) error {
	until := time.Now().Add(deliveryTime)
	for i := range t.seen {
		seen := &t.seen[i]
		for seen.count.Load() < t.written.count.Load() && time.Now().Before(until) {
			if err := pause(ctx, 10*time.Millisecond); err != nil {
				return err
			}
		}
		if seen.revisions.Load() != t.written.revisions.Load() {
			return wrong("%d events in %s do not match %d writes", seen.count.Load(), t.prefix, t.written.count.Load())
		}
	}
	return nil
}

func pause(ctx context.Context, duration time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(duration):
		return nil
	}
}

// run returns when each API server has the events of all writes.
func (t *traffic) run(parent context.Context, c command, revision int64, start time.Duration) error {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	return parallel(apiServers+1, func(i int) error {
		if i < apiServers {
			watch := t.clients[i].Watch(etcd.WithRequireLeader(ctx), t.prefix, etcd.WithPrefix(), etcd.WithPrevKV(),
				etcd.WithRev(revision+1), etcd.WithProgressNotify())
			return t.receive(i, watch, start)
		}
		defer cancel()
		if err := t.send(ctx, c.Nodes, start, c.duration()); err != nil {
			return err
		}
		return t.awaitEvents(ctx)
	})
}

// mixed runs one step, with one list of the pods and one compaction of all that preceded the step. With 0 seconds,
// it only creates the objects. Errors other than wrong responses count as overload.
func mixed(c command) (result, error) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // leaves more CPU time to the store
	var all [2]*traffic
	for i, k := range []kind{leases, pods} {
		var err error
		if all[i], err = grow(c, k); err != nil {
			return nil, err
		}
	}
	if c.Seconds == 0 {
		return result{}, nil
	}
	ctx, cancel := limited(c.duration() + patience)
	defer cancel()
	client := all[1].clients[0]
	marker, err := client.Put(ctx, "compact_rev_key", "")
	if err != nil {
		return nil, err
	}
	revision, start := marker.Header.Revision, time.Since(epoch)+100*time.Millisecond // the watches start meanwhile
	tasks := []func() error{
		func() error { return all[0].run(ctx, c, revision, start) },
		func() error { return all[1].run(ctx, c, revision, start) },
		func() error {
			time.Sleep(c.duration() / 8)
			count := len(all[1].revisions)
			return readPages(ctx, client, pods.prefix, pods.key(count), 0, count, pageObjects, pods.check)
		},
		func() error {
			time.Sleep(c.duration() / 2)
			_, err := client.Compact(ctx, revision)
			return err
		},
	}
	failures := make([]error, len(tasks))
	parallel(len(tasks), func(i int) error { failures[i] = tasks[i](); return nil })
	figures := result{}
	for _, err := range failures {
		if errors.Is(err, errWrong) {
			return nil, err
		} else if err != nil {
			figures["overload"] = err.Error()
		}
	}
	figures["writes"], figures["write_p99_ms"] = percentile(99, append(all[0].writes[:], all[1].writes[:]...))
	figures["events"], figures["watch_p99_ms"] = percentile(99, append(all[0].deliveries[:], all[1].deliveries[:]...))
	return figures, nil
}
