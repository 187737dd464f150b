// usage: go_leasing STEP ENDPOINT...
//
// Each endpoint gets one caching client. After each write, all of them must read the new state.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/leasing"
)

var ctx = context.Background()
var caches []etcd.KV

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func equal[T comparable](found, expected T) {
	if found != expected {
		panic(fmt.Sprintf("%v instead of %v", found, expected))
	}
}

func get(cache etcd.KV, key string) string {
	for _, kv := range must(cache.Get(ctx, key)).Kvs {
		return string(kv.Value)
	}
	return "missing"
}

func expect(key, value string) {
	for _, cache := range caches {
		equal(get(cache, key), value)
	}
}

// Each client owns one key with the prefix.
func fill(prefix string) {
	for i, cache := range caches {
		must(cache.Put(ctx, fmt.Sprint(prefix, i), "old"))
		equal(get(cache, fmt.Sprint(prefix, i)), "old")
	}
}

func increment(cache etcd.KV, key string) {
	for done := false; !done; {
		old := get(cache, key)
		put := etcd.OpPut(key, strconv.Itoa(must(strconv.Atoi(old))+1))
		done = must(cache.Txn(ctx).If(etcd.Compare(etcd.Value(key), "=", old)).Then(put).Commit()).Succeeded
	}
}

var steps = map[string]func(){
	"invalidation": func() {
		expect("i", "missing")
		for i, cache := range caches {
			must(cache.Put(ctx, "i", strconv.Itoa(i)))
			expect("i", strconv.Itoa(i))
		}
	},
	"delete": func() {
		fill("d/")
		equal(int(must(caches[1].Delete(ctx, "d/", etcd.WithPrefix())).Deleted), len(caches))
		for i := range caches {
			expect(fmt.Sprint("d/", i), "missing")
		}
	},
	"transaction": func() {
		fill("t/")
		unchanged := etcd.Compare(etcd.Value("t/").WithPrefix(), "=", "old")
		put := etcd.OpTxn(nil, []etcd.Op{etcd.OpPut("t/2", "new")}, nil)
		for i, value := range []string{"new", "missing"} {
			txn := caches[i].Txn(ctx).If(unchanged).Then(put).Else(etcd.OpDelete("t/", etcd.WithPrefix()))
			equal(must(txn.Commit()).Succeeded, i == 0)
			expect("t/2", value)
		}
	},
	"counter": func() {
		const rounds = 20
		var group sync.WaitGroup
		must(caches[0].Put(ctx, "c", "0"))
		for _, cache := range caches {
			group.Add(1)
			go func(cache etcd.KV) {
				defer group.Done()
				for i := 0; i < rounds; i++ {
					increment(cache, "c")
				}
			}(cache)
		}
		group.Wait()
		expect("c", strconv.Itoa(rounds*len(caches)))
	},
}

func main() {
	for _, endpoint := range os.Args[2:] {
		cache, _, err := leasing.NewKV(must(etcd.New(etcd.Config{Endpoints: []string{endpoint}})), "owners/")
		caches = append(caches, must(cache, err))
	}
	steps[os.Args[1]]()
}
