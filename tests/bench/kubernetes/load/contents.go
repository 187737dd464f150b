// What a store contains, and the checks of responses against that.
package main

import (
	"bytes"

	"../objects"
	etcd "go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// A store is filled in three phases: all objects, the overwrites that make up the history, and updates of a tenth.
type contents struct {
	Objects, Overwrites int
	First, Old          int64 // the revisions after the first two phases
}

func (c contents) updates() int { return c.Objects / 10 }

func fill(c command) (result, error) {
	var revision int64
	var after []int64
	for phase, count := range []int{c.Objects, c.Overwrites, c.updates()} {
		err := putAll(c.client(""), 0, count, func(i int) etcd.Op {
			key := objects.Key(i % c.Objects)
			return etcd.OpPut(key, objects.Value(key, objects.Generation(phase)))
		}, func(_ int, written int64) {
			if written > revision {
				revision = written
			}
		})
		if err != nil {
			return nil, err
		}
		after = append(after, revision)
	}
	return result{"first": after[objects.Created], "old": after[objects.Overwritten]}, nil
}

func (c contents) generation(revision int64) objects.Generation {
	switch {
	case revision == 0 || revision > c.Old:
		return objects.Updated
	case revision > c.First:
		return objects.Overwritten
	}
	return objects.Created
}

// checkVersion accepts only the version of an object that is visible at the revision. 0 is the current one.
func (c contents) checkVersion(object *mvccpb.KeyValue, revision int64) error {
	if object == nil {
		return wrong("an object is missing")
	}
	number, found, newest := objects.Number(object.Key), c.generation(object.ModRevision), c.generation(revision)
	stale := newest == objects.Updated && number < c.updates() && found < objects.Updated ||
		newest >= objects.Overwritten && number < c.Overwrites && found < objects.Overwritten
	if number < 0 || number >= c.Objects || found > newest || stale {
		return wrong("%q of revision %d in a read at revision %d", object.Key, object.ModRevision, revision)
	}
	return nil
}

// check also compares the value.
func (c contents) check(object *mvccpb.KeyValue, revision int64) error {
	err := c.checkVersion(object, revision)
	if err == nil && !objects.IsValue(object.Value, object.Key, c.generation(object.ModRevision)) {
		return wrong("%q has another value", object.Key)
	}
	return err
}

func (c contents) checkOne(key string, revision int64, found ...*mvccpb.KeyValue) error {
	if len(found) != 1 || found[0] == nil || string(found[0].Key) != key {
		return wrong("%d objects, and not exactly %q", len(found), key)
	}
	return c.check(found[0], revision)
}

// checkPage expects so many objects in ascending order, out of the `count` that the range has from the key `from`.
func checkPage(page *etcd.GetResponse, from string, length, count int, check func(*mvccpb.KeyValue) error) error {
	if len(page.Kvs) != length || page.Count != int64(count) || length > 0 && page.More != (length < count) {
		return wrong("%d of %d objects (more: %t) instead of %d of %d", len(page.Kvs), page.Count, page.More, length, count)
	}
	previous := []byte(from)
	for i, object := range page.Kvs {
		if order := bytes.Compare(previous, object.Key); order > 0 || order == 0 && i > 0 {
			return wrong("%q after %q", object.Key, previous)
		}
		if err := check(object); err != nil {
			return err
		}
		previous = object.Key
	}
	return nil
}
