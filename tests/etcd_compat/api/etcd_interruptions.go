// usage: etcd_interruptions ADDRESS KIND BYTES
//
// Requests a large response with etcd's client, prints "paused" after BYTES, and continues at the end of its input.
// It then prints the status that the application gets. A watch on the same connection must survive.
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var ctx = context.Background()
var pause sync.Once

type pausing struct {
	net.Conn
	left int
}

func (conn *pausing) Read(into []byte) (int, error) {
	if conn.left <= 0 {
		pause.Do(func() {
			fmt.Println("paused")
			io.Copy(io.Discard, os.Stdin)
		})
	} else if len(into) > conn.left {
		into = into[:conn.left]
	}
	count, err := conn.Conn.Read(into)
	conn.left -= count
	return count, err
}

// Any message will do as the response, because unknown fields are skipped.
func readStream(client *etcd.Client, method string, request interface{}) error {
	stream, err := client.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method,
		grpc.MaxCallRecvMsgSize(1<<30))
	if err == nil {
		stream.SendMsg(request)
		stream.CloseSend()
	}
	for err == nil {
		err = stream.RecvMsg(&etcdserverpb.SnapshotRequest{})
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func read(client *etcd.Client, kind string) (err error) {
	list := etcd.OpGet("a/", etcd.WithPrefix())
	switch kind {
	case "range":
		_, err = client.Do(ctx, list)
	case "txn":
		_, err = client.Txn(ctx).Then(etcd.OpPut(fmt.Sprint("once/", os.Getpid()), ""), list).Commit()
	case "range_stream":
		err = readStream(client, "/etcdserverpb.KV/RangeStream",
			&etcdserverpb.RangeRequest{Key: list.KeyBytes(), RangeEnd: list.RangeBytes()})
	case "snapshot":
		err = readStream(client, "/etcdserverpb.Maintenance/Snapshot", &etcdserverpb.SnapshotRequest{})
	case "watch":
		for response := range client.Watch(ctx, "a/", etcd.WithPrefix(), etcd.WithRev(1)) {
			count := len(response.Events)
			if response.Err() != nil || (count > 0 && string(response.Events[count-1].Kv.Key) == "a/last") {
				return response.Err()
			}
		}
		err = io.ErrUnexpectedEOF
	}
	return err
}

func main() {
	bytes, _ := strconv.Atoi(os.Args[3])
	dial := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
		conn, err := net.Dial("tcp", os.Args[1])
		return &pausing{conn, bytes}, err
	})
	// Static windows avoid a race in older releases of gRPC, which then reset a stream by themselves.
	options := []grpc.DialOption{dial, grpc.WithInitialWindowSize(1 << 17)}
	client, err := etcd.New(etcd.Config{Endpoints: os.Args[1:2], DialOptions: options})
	if err != nil {
		panic(err)
	}
	bystander := client.Watch(ctx, "end", etcd.WithCreatedNotify())
	<-bystander
	err = read(client, os.Args[2])
	if known, ok := err.(interface{ Code() codes.Code }); ok {
		fmt.Println(known.Code())
	} else {
		fmt.Println(status.Code(err))
	}
	if response := <-bystander; len(response.Events) == 0 {
		panic(fmt.Sprint("the other watch has ended: ", response.Err()))
	}
}
