// The commands that life.py sends. Each can be repeated after a failure.
package main

import (
	"math/rand"
	"time"

	"../objects"
	etcd "go.etcd.io/etcd/clientv3"
)

const leastBytes, mostBytes = 2 << 10, 20 << 10

// All values are parts of it. They cost the client nothing, and a backup compresses to almost nothing.
var valuePool = noise(2 * mostBytes)

func init() {
	commands["put mixed"] = putMixed
	commands["delete scattered"] = deleteScattered
	commands["renew"] = renew
}

func (c command) sendAll(operation func(int) etcd.Op) (result, error) {
	return result{}, putAll(c.client(""), c.From, c.To, operation, func(int, int64) {})
}

// putMixed stores objects of all sizes in random order.
func putMixed(c command) (result, error) {
	order := rand.New(rand.NewSource(1)).Perm(c.Objects)
	return c.sendAll(func(i int) etcd.Op {
		bytes := leastBytes + i*7919%(mostBytes-leastBytes+1) // a prime, so that all sizes are equally frequent
		return etcd.OpPut(objects.Key(order[i]), valuePool[i%mostBytes:][:bytes])
	})
}

// deleteScattered follows neither the order of the keys nor that of the file.
func deleteScattered(c command) (result, error) {
	order := rand.New(rand.NewSource(2)).Perm(c.Objects)
	return c.sendAll(func(i int) etcd.Op { return etcd.OpDelete(objects.Key(order[i])) })
}

// renew writes the Leases of c.Nodes nodes in turn, as fast as the store takes them.
func renew(c command) (result, error) {
	return c.sendAll(func(i int) etcd.Op { return etcd.OpPut(leases.key(i%c.Nodes), leases.value(time.Since(epoch))) })
}
