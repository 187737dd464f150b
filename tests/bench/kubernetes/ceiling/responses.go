// The responses. Protobuf messages can be concatenated, so a response is a few fields and a slice of encoded objects.
package main

import (
	"sort"
	"sync/atomic"

	"../objects"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

// The revisions. Only the first two have objects.
const (
	created = iota + 1
	updated
	written
	revoked
)

const eventsInMessage = 250 // 1 MB

type method struct {
	respond         func(request []byte) pieces
	writes, streams bool
}

var methods = map[string]method{
	"/etcdserverpb.KV/Range":    {respond: read},
	"/etcdserverpb.KV/Put":      {respond: put, writes: true},
	"/etcdserverpb.Watch/Watch": {respond: watch, streams: true},
	"/etcdserverpb.KV/Txn": fixed(&pb.TxnResponse{Header: at(written), Succeeded: true, Responses: []*pb.ResponseOp{
		{Response: &pb.ResponseOp_ResponsePut{ResponsePut: &pb.PutResponse{Header: at(written)}}}}}),
	"/etcdserverpb.Lease/LeaseGrant":  fixed(&pb.LeaseGrantResponse{Header: at(updated), ID: 1 << 62, TTL: 60}),
	"/etcdserverpb.Lease/LeaseRevoke": fixed(&pb.LeaseRevokeResponse{Header: at(revoked)}),
}

// A table is a sequence of encoded items of the same size.
type table struct {
	data      []byte
	itemBytes int
}

var (
	keys                           []string // sorted, as the first three tables
	current, old, keysOnly, events table
	watches                        atomic.Int64
)

type encodable interface{ Marshal() ([]byte, error) }

func at(revision int64) *pb.ResponseHeader { return &pb.ResponseHeader{Revision: revision} }

func encode(fields encodable) []byte { return must(fields.Marshal()) }

func fixed(response encodable) method {
	encoded := encode(response)
	return method{respond: func([]byte) pieces { return message(encoded) }, writes: true}
}

func newTable(count int, item func(int) encodable) table {
	t := table{itemBytes: len(encode(item(0)))}
	t.data = make([]byte, 0, count*t.itemBytes)
	for i := 0; i < count; i++ {
		t.data = append(t.data, encode(item(i))...)
	}
	return t
}

func (t table) slice(from, to int) []byte { return t.data[from*t.itemBytes : to*t.itemBytes] }

func prepare(count int) {
	for i := 0; i < count; i++ {
		keys = append(keys, objects.Key(i))
	}
	sort.Strings(keys)
	object := func(key string, revision int64) *mvccpb.KeyValue {
		generation := objects.Updated
		if revision == created || objects.Number([]byte(key)) >= count/10 {
			generation, revision = objects.Created, created
		}
		return &mvccpb.KeyValue{Key: []byte(key), Value: []byte(objects.Value(key, generation)),
			CreateRevision: created, ModRevision: revision, Version: revision}
	}
	item := func(object *mvccpb.KeyValue) encodable { return &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{object}} }
	current = newTable(count, func(i int) encodable { return item(object(keys[i], updated)) })
	old = newTable(count, func(i int) encodable { return item(object(keys[i], created)) })
	keysOnly = newTable(count, func(i int) encodable {
		bare := object(keys[i], updated)
		bare.Value = nil
		return item(bare)
	})
	events = newTable(count/10, func(i int) encodable {
		key := objects.Key(i)
		return &pb.WatchResponse{Events: []*mvccpb.Event{{Kv: object(key, updated), PrevKv: object(key, created)}}}
	})
}

func find(key []byte) int {
	return sort.Search(len(keys), func(i int) bool { return keys[i] >= string(key) })
}

func read(encoded []byte) pieces {
	var request pb.RangeRequest
	check(request.Unmarshal(encoded))
	from, count, source := find(request.Key), 1, current
	if len(request.RangeEnd) > 0 {
		count = find(request.RangeEnd) - from
	}
	length := count
	if request.Limit > 0 {
		length = least(count, int(request.Limit))
	}
	switch {
	case request.CountOnly:
		source = table{}
	case request.KeysOnly:
		source = keysOnly
	case request.Revision == created:
		source = old
	}
	fields := &pb.RangeResponse{Header: at(updated), Count: int64(count), More: length < count}
	return message(encode(fields), source.slice(from, from+length))
}

func put(encoded []byte) pieces {
	var request pb.PutRequest
	check(request.Unmarshal(encoded))
	fields := encode(&pb.PutResponse{Header: at(written)})
	if !request.PrevKv {
		return message(fields)
	}
	i := find(request.Key)
	return message(fields, current.slice(i, i+1)) // prev_kv has the field number of a range's kvs
}

func watch(encoded []byte) pieces {
	var request pb.WatchRequest
	check(request.Unmarshal(encoded))
	if request.GetCreateRequest() == nil {
		return nil
	}
	id := watches.Add(1)
	response := message(encode(&pb.WatchResponse{Header: at(updated), WatchId: id, Created: true}))
	fields := encode(&pb.WatchResponse{Header: at(updated), WatchId: id})
	for from, count := 0, len(keys)/10; from < count; from += eventsInMessage {
		response = append(response, message(fields, events.slice(from, least(from+eventsInMessage, count)))...)
	}
	return response
}
