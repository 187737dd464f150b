// etcd's Go client.
package main

import (
	"context"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

type etcdClient struct{ *etcd.Client }

func newEtcd(o options) client {
	dial := []grpc.DialOption{grpc.WithBlock()}
	if o.hasSmallReads { // gRPC ignores smaller windows
		dial = append(dial, grpc.WithInitialWindowSize(65535), grpc.WithInitialConnWindowSize(65535),
			grpc.WithReadBufferSize(1024))
	}
	c, err := etcd.New(etcd.Config{Endpoints: []string{o.url}, TLS: o.tls, DialTimeout: patience, DialOptions: dial,
		DialKeepAliveTime: 30 * time.Second, DialKeepAliveTimeout: patience})
	check("connecting", err)
	go func() { // the library would connect again, and resume its watches
		c.ActiveConnection().WaitForStateChange(context.Background(), connectivity.Ready)
		fail("the connection was closed")
	}()
	return etcdClient{c}
}

func (c etcdClient) put(ctx context.Context, key, value string) error {
	_, err := c.Put(ctx, key, value)
	return err
}

func (c etcdClient) read(ctx context.Context, key string, size int, options ...etcd.OpOption) error {
	response, err := c.Get(ctx, key, options...)
	if err != nil {
		return err
	}
	found := 0
	for _, kv := range response.Kvs {
		found += len(kv.Value)
	}
	return atLeast(size, found, nil)
}

func (c etcdClient) get(ctx context.Context, key string, size int) error {
	return c.read(ctx, key, size)
}

func (c etcdClient) list(ctx context.Context, size int) error {
	return c.read(ctx, "list/", size, etcd.WithPrefix())
}

func (c etcdClient) snapshot(ctx context.Context, size int) error {
	reader, err := c.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer reader.Close()
	found, err := io.Copy(io.Discard, reader)
	return atLeast(size, int(found), err)
}

func (c etcdClient) renew(ctx context.Context) error {
	_, err := c.KeepAliveOnce(ctx, lease)
	return err
}

// Renewals on one stream, none of which waits for a response.
func (c etcdClient) stream(ctx context.Context) error {
	stream, err := pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	go func() { // Recv reports a failure
		for i := 0; i < messages && stream.Send(&pb.LeaseKeepAliveRequest{ID: lease}) == nil; i++ {
		}
	}()
	for i := 0; i < messages && err == nil; i++ {
		_, err = stream.Recv()
	}
	return err
}

func (c etcdClient) watch(ctx context.Context, key string, report func(int) bool) error {
	watcher := etcd.NewWatcher(c.Client)
	defer watcher.Close()
	for response := range watcher.Watch(ctx, key, etcd.WithCreatedNotify()) {
		if response.Err() != nil || !report(len(response.Events)) {
			return response.Err()
		}
	}
	return io.ErrUnexpectedEOF
}
