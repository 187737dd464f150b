// The commands that footprint.py sends.
package main

import (
	"math/rand"
	"time"

	"../objects"
	etcd "go.etcd.io/etcd/clientv3"
)

const (
	trickleRate = 10 // writes per second
	keptShare   = 10 // one in so many objects survives the deletes
)

func init() {
	commands["trickle"] = trickle
	commands["create"] = create
	commands["thin out"] = thinOut
}

// noise is a value that no store can compress, or keep as a small difference from the previous one.
func noise(bytes int) string {
	value := make([]byte, bytes)
	rand.Read(value)
	return string(value)
}

// trickle writes as a small cluster does: nine Lease objects and a pod each second.
func trickle(c command) (result, error) {
	ctx, cancel := limited(c.duration() + patience)
	defer cancel()
	start, random := time.Now(), rand.New(rand.NewSource(1))
	for i := 0; i < int(c.Seconds*trickleRate); i++ {
		key, bytes := leases.key(i%updatedKeys), leases.bytes
		if i%trickleRate == 0 {
			key, bytes = objects.Key(random.Intn(c.Objects)), pods.bytes
		}
		if _, err := c.client("").Put(ctx, key, noise(bytes)); err != nil {
			return nil, err
		}
		time.Sleep(time.Until(start.Add(time.Duration(i+1) * time.Second / trickleRate)))
	}
	return result{"late_s": time.Since(start).Seconds() - c.Seconds}, nil
}

// live checks that so many objects are left, and reports the size of their keys and values.
func live(c command, numbers []int) (result, error) {
	ctx, cancel := limited(patience)
	defer cancel()
	bytes, random := 0, noise(c.Bytes)
	for _, number := range numbers {
		bytes += len(objects.Key(number)) + len(podOr(number, random))
	}
	s := &store{Client: c.client(""), contents: contents{Objects: len(numbers)}, ctx: ctx}
	return result{"data_mb": float64(bytes) / 1e6}, s.list(0, etcd.WithCountOnly())
}

// create stores pods, or random values of c.Bytes, in random order.
func create(c command) (result, error) {
	order := rand.New(rand.NewSource(1)).Perm(c.Objects)
	put := func(i int) etcd.Op { return etcd.OpPut(objects.Key(order[i]), podOr(order[i], noise(c.Bytes))) }
	if err := putAll(c.client(""), 0, c.Objects, put, func(int, int64) {}); err != nil {
		return nil, err
	}
	return live(c, order)
}

// thinOut deletes random objects, compacts, and defragments the only node.
func thinOut(c command) (result, error) {
	order, kept := rand.New(rand.NewSource(2)).Perm(c.Objects), c.Objects/keptShare
	remove := func(i int) etcd.Op { return etcd.OpDelete(objects.Key(order[i])) }
	if err := putAll(c.client(""), kept, c.Objects, remove, func(int, int64) {}); err != nil {
		return nil, err
	}
	if _, err := compactAll(c); err != nil {
		return nil, err
	}
	ctx, cancel := limited(patience)
	defer cancel()
	if _, err := c.client("").Defragment(ctx, c.Endpoints[0]); err != nil {
		return nil, err
	}
	return live(c, order[:kept])
}
