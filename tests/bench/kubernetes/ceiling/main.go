// The ceiling: a server that sends prepared responses with the objects of a filled store, and changes nothing.
// It responds to a write after it has synced the request to FILE, together with all others that are waiting.
//
//	ceiling ADDRESS FILE OBJECTS [CA CERT KEY]
package main

import (
	"crypto/tls"
	"log"
	"net"
	"os"
	"runtime/debug"
	"strconv"
	"syscall"

	"go.etcd.io/etcd/pkg/transport"
)

const fileBytes = 16 << 20

type entry struct {
	request []byte
	stream  *stream
}

var entries = make(chan entry, 4096) // more than there are clients

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func commit(file *os.File) {
	var data []byte
	var end int64
	for first := range entries {
		batch := []entry{first}
		for len(entries) > 0 {
			batch = append(batch, <-entries)
		}
		data = data[:0]
		for _, each := range batch {
			data = append(data, each.request...)
		}
		if end+int64(len(data)) > fileBytes {
			end = 0
		}
		end += int64(must(file.WriteAt(data, end)))
		check(syscall.Fdatasync(int(file.Fd())))
		for i, each := range batch {
			each.stream.Lock()
			each.stream.respond()
			if i+1 == len(batch) || batch[i+1].stream.connection != each.stream.connection {
				each.stream.flush()
			}
			each.stream.Unlock()
		}
	}
}

func main() {
	debug.SetGCPercent(25) // the prepared responses are most of the heap
	prepare(must(strconv.Atoi(os.Args[3])))
	file := must(os.Create(os.Args[2]))
	for block, size := make([]byte, 4096), 0; size < fileBytes; { // so that a sync need not allocate blocks
		size += must(file.Write(block))
	}
	check(file.Sync())
	go commit(file)
	listener := must(net.Listen("tcp", os.Args[1]))
	if files := os.Args[4:]; len(files) > 0 {
		info := transport.TLSInfo{TrustedCAFile: files[0], CertFile: files[1], KeyFile: files[2], ClientCertAuth: true}
		listener = tls.NewListener(listener, must(info.ServerConfig()))
	}
	for {
		go serve(must(listener.Accept()))
	}
}
