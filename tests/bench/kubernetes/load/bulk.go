// The workloads with large transactions and large values.
package main

import (
	"fmt"
	"math/rand"
	"strings"

	"../objects"
	etcd "go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

const (
	txnObjects  = 100
	largeKeys   = 8
	largeBytes  = 500_000
	smallPrefix = "/small" // before the key of a pod, for a second kind of objects that have 2 KB
)

var (
	bulkNoise = noise(2 * largeBytes)
	bulkPods  = strings.Join(objects.Pods(largeBytes/1000), "")
	bulk      string
)

func choose(usesPods bool) {
	objects.UsePods(usesPods)
	if bulk = bulkNoise; usesPods {
		bulk = bulkPods
	}
}

// anyValue differs from the value that it replaces, so the history has to keep both.
func anyValue(bytes int) string { return bulk[rand.Intn(largeBytes):][:bytes] }

// podOr returns the pod with this number, if the values are realistic.
func podOr(number int, other string) string {
	if pod := objects.Pod(number); pod != "" {
		return pod
	}
	return other
}

func largeObject(number int) (key, value string) {
	return fmt.Sprint("/large/", number), bulk[number:][:largeBytes]
}

func smallValue(number int) string { return bulkPods[number%largeBytes:][:objects.ValueBytes] }

func fillLarge(c command) (result, error) {
	client := c.client("")
	ctx, cancel := limited(patience)
	defer cancel()
	if err := parallel(largeKeys, func(i int) error {
		key, value := largeObject(i)
		_, err := client.Put(ctx, key, value)
		return err
	}); err != nil {
		return nil, err
	}
	putSmall := func(i int) etcd.Op { return etcd.OpPut(smallPrefix+objects.Key(i), smallValue(i)) }
	if err := putAll(client, 0, c.Objects, putSmall, func(int, int64) {}); err != nil {
		return nil, err
	}
	return fill(c)
}

func (s *store) listSmall() error {
	return s.listNamespace(smallPrefix, func(object *mvccpb.KeyValue) error {
		if string(object.Value) != smallValue(objects.Number(object.Key[len(smallPrefix):])) {
			return wrong("%q has another value", object.Key)
		}
		return nil
	})
}

func (s *store) getLarge() error {
	key, value := largeObject(rand.Intn(largeKeys))
	response, err := s.Get(s.ctx, key)
	if err == nil && (len(response.Kvs) != 1 || string(response.Kvs[0].Value) != value) {
		return wrong("%q has another value", key)
	}
	return err
}

// checkWritten expects a revision after that of the client's last write.
func (s *store) checkWritten(revision int64) error {
	if revision <= s.written {
		return wrong("a write at revision %d after one at %d", revision, s.written)
	}
	s.written = revision
	return nil
}

func (s *store) putLarge() error {
	key, _ := largeObject(rand.Intn(largeKeys))
	response, err := s.Put(s.ctx, key, anyValue(largeBytes))
	if err != nil {
		return err
	}
	return s.checkWritten(response.Header.Revision)
}

// transact has an operation for one object of each namespace.
func (s *store) transact(operation func(key string) etcd.Op) (ops []etcd.Op, response *etcd.TxnResponse, err error) {
	for first := rand.Intn(s.Objects); len(ops) < txnObjects && len(ops) < s.Objects; {
		ops = append(ops, operation(objects.Key((first+len(ops))%s.Objects)))
	}
	if response, err = s.Txn(s.ctx).Then(ops...).Commit(); err == nil && len(response.Responses) != len(ops) {
		err = wrong("%d responses instead of %d", len(response.Responses), len(ops))
	}
	return
}

func (s *store) getMany() error {
	ops, response, err := s.transact(func(key string) etcd.Op { return etcd.OpGet(key) })
	for i := 0; err == nil && i < len(ops); i++ {
		err = s.checkOne(string(ops[i].KeyBytes()), 0, response.Responses[i].GetResponseRange().GetKvs()...)
	}
	return err
}

func (s *store) putMany() error {
	ops, response, err := s.transact(func(key string) etcd.Op {
		return etcd.OpPut(key, podOr(rand.Int(), anyValue(objects.ValueBytes)))
	})
	if err != nil {
		return err
	}
	for i, each := range response.Responses {
		if each.GetResponsePut() == nil {
			return wrong("to the put of %q", ops[i].KeyBytes())
		}
	}
	return s.checkWritten(response.Header.Revision)
}
