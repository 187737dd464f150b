// An API server rereads all pods at one revision, as it does since Kubernetes 1.34 to check its cache. Meanwhile,
// updates, gets and watches go on at a fixed rate. Each latency counts from the time at which the request was due.
// Each kind has its own connection, so the lists share theirs with the other requests for pods.
package main

import (
	"context"
	"encoding/binary"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"../objects"
	etcd "go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

const (
	relistPage = 10_000
	updateRate = 500 // per second, for each kind
	getRate    = 250
	stampBytes = 8 // an update replaces so many bytes at the start of a value by the time at which it was due
)

// A resource is a kind of objects that `scatter` has stored, and what happens to them during one command.
type resource struct {
	*etcd.Client
	name, prefix string
	count        int
	key, value   func(number int) string

	sync.Mutex                  // for the next two
	written    map[int64]string // the key of each update, by revision
	seen       map[int64]string // the same for events

	updates, events, gets []time.Duration
}

// A listing has the revision of each object in a list.
type listing struct {
	revision int64
	objects  []int64
}

func (r *resource) note(log map[int64]string, revision int64, key string) {
	r.Lock()
	defer r.Unlock()
	log[revision] = key
}

func (r *resource) check(object *mvccpb.KeyValue, number int) error {
	if object == nil || number < 0 || number >= r.count || len(object.Value) < stampBytes ||
		string(object.Value[stampBytes:]) != r.value(number)[stampBytes:] {
		return wrong("%s %d is missing or has another value", r.name, number)
	}
	return nil
}

func (r *resource) update(ctx context.Context, number int, due time.Time) error {
	key, stamp := r.key(number), binary.BigEndian.AppendUint64(nil, uint64(due.Sub(epoch)))
	revision, err := overwrite(ctx, r.Client, key, string(stamp)+r.value(number)[stampBytes:])
	if err == nil {
		r.note(r.written, revision, key)
	}
	return err
}

func (r *resource) get(ctx context.Context, number int) error {
	response, err := r.Get(ctx, r.key(number))
	if err != nil {
		return err
	}
	if len(response.Kvs) != 1 {
		return wrong("%d objects, and not exactly %q", len(response.Kvs), r.key(number))
	}
	return r.check(response.Kvs[0], number)
}

func (r *resource) receive(watch etcd.WatchChan) error {
	var last int64
	for response := range watch {
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			if event.PrevKv == nil || len(event.Kv.Value) < stampBytes || len(event.Kv.Value) != len(event.PrevKv.Value) ||
				event.Kv.ModRevision <= last {
				return wrong("an event in %s after revision %d is incomplete or out of order", r.prefix, last)
			}
			last = event.Kv.ModRevision
			r.events = append(r.events, time.Since(epoch)-time.Duration(binary.BigEndian.Uint64(event.Kv.Value)))
			r.note(r.seen, last, string(event.Kv.Key))
		}
	}
	return nil
}

// awaitEvents expects exactly one event for each update. All updates have ended.
func (r *resource) awaitEvents(ctx context.Context) error {
	r.Lock()
	defer r.Unlock()
	for until := time.Now().Add(deliveryTime); len(r.seen) < len(r.written) && time.Now().Before(until) && ctx.Err() == nil; {
		r.Unlock()
		time.Sleep(10 * time.Millisecond)
		r.Lock()
	}
	for revision, key := range r.written {
		if r.seen[revision] != key || len(r.seen) != len(r.written) {
			return wrong("%d events in %s do not match %d updates", len(r.seen), r.prefix, len(r.written))
		}
	}
	return nil
}

// serve sends the small requests until `running` ends, and returns when the watch has all their events.
func (r *resource) serve(ctx, running context.Context, watch etcd.WatchChan, endWatch func()) error {
	tasks := []func() error{
		func() error { return r.receive(watch) },
		func() (err error) {
			r.gets, err = pace(running, getRate, func(i int, _ time.Time) error {
				return r.get(ctx, (r.count/2+i*stride)%r.count)
			})
			return err
		},
		func() (err error) {
			defer endWatch()
			r.updates, err = pace(running, updateRate, func(i int, due time.Time) error {
				return r.update(ctx, i*stride%r.count, due)
			})
			if err != nil {
				return err
			}
			return r.awaitEvents(ctx)
		},
	}
	return parallel(len(tasks), func(i int) error { return tasks[i]() })
}

// list first asks for the current revision, as the API server does.
func (r *resource) list(ctx context.Context) (listing, error) {
	current, err := r.Get(ctx, r.prefix)
	if err != nil {
		return listing{}, err
	}
	found := listing{current.Header.Revision, make([]int64, r.count)}
	return found, readPages(ctx, r.Client, r.prefix, etcd.GetPrefixRangeEnd(r.prefix), found.revision, r.count, relistPage,
		func(object *mvccpb.KeyValue) error {
			number := objects.Number(object.Key)
			if err := r.check(object, number); err != nil {
				return err
			}
			if found.objects[number] = object.ModRevision; object.ModRevision > found.revision {
				return wrong("%q of revision %d in a list at revision %d", object.Key, object.ModRevision, found.revision)
			}
			return nil
		})
}

// checkListings expects each list to have all updates up to its revision.
func (r *resource) checkListings(listings []listing) error {
	for _, each := range listings {
		for revision, key := range r.written {
			if revision <= each.revision && each.objects[objects.Number([]byte(key))] < revision {
				return wrong("a list at revision %d lacks the update of %q at %d", each.revision, key, revision)
			}
		}
	}
	return nil
}

func latencies(durations []time.Duration) result {
	figures, groups := result{}, [][]time.Duration{durations}
	figures["operations"], figures["p50_ms"] = percentile(50, groups)
	_, figures["p99_ms"] = percentile(99, groups)
	return figures
}

// relist reads c.Operations lists, one after the other. The other requests go on for just as long.
func relist(c command) (result, error) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // leaves more CPU time to the store
	ctx, cancel := limited(c.patience())
	defer cancel()
	running, stop := context.WithCancel(ctx)
	defer stop()
	lease := leases.value(0)
	listed := &resource{name: "pod", prefix: objects.Prefix, count: c.Objects, key: objects.Key, value: objects.Pod}
	resources := []*resource{listed,
		{name: "Lease", prefix: leases.prefix, count: updatedKeys, key: leases.key, value: func(int) string { return lease }}}
	var listings []listing
	var durations []time.Duration
	var seconds float64
	tasks := []func() error{func() error {
		for start := time.Now(); int64(len(listings)) < c.Operations; seconds = time.Since(start).Seconds() {
			begun := time.Now()
			found, err := listed.list(ctx)
			if err != nil {
				return err
			}
			listings, durations = append(listings, found), append(durations, time.Since(begun))
		}
		return nil
	}}
	for _, each := range resources {
		r := each
		r.Client, r.written, r.seen = c.client(r.name), map[int64]string{}, map[int64]string{}
		watching, endWatch := context.WithCancel(etcd.WithRequireLeader(ctx))
		defer endWatch()
		watch := r.Watch(watching, r.prefix, etcd.WithPrefix(), etcd.WithPrevKV()) // it returns when the store has the watch
		tasks = append(tasks, func() error { return r.serve(ctx, running, watch, endWatch) })
	}
	runtime.GC() // of what the last store sent
	if err := parallel(len(tasks), func(i int) error { defer stop(); return tasks[i]() }); err != nil {
		return nil, err
	}
	small := result{}
	for _, r := range resources {
		small[r.name+" update"], small[r.name+" event"], small[r.name+" get"] =
			latencies(r.updates), latencies(r.events), latencies(r.gets)
	}
	figures := latencies(durations)
	figures["per_second"], figures["small"] = float64(len(listings))/seconds, small
	return figures, listed.checkListings(listings)
}
