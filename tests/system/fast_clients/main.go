// usage: client CLIENT URL CA WORK CALLERS CALLS BYTES
//
// Does the work of one cell with a Go client, beside a bystander that shares the client's connections.
// The first failure ends the program. README.md describes the work, and store.py writes the keys.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	patience = 2 * time.Minute // only a hang exceeds it
	lease    = 1000
	messages = 10000
)

// A method that has a size fails if the response is shorter.
type client interface {
	put(ctx context.Context, key, value string) error
	get(ctx context.Context, key string, size int) error
	list(ctx context.Context, size int) error
	snapshot(ctx context.Context, size int) error
	renew(ctx context.Context) error
	stream(ctx context.Context) error
	// The watch has its own stream. It reports 0 events when it is created, and ends when `report` returns false.
	watch(ctx context.Context, key string, report func(events int) bool) error
}

type options struct {
	url           string
	tls           *tls.Config // nil without TLS
	hasSmallReads bool
}

var clients = map[string]func(options) client{
	"go_etcd":  newEtcd,
	"go_json1": func(o options) client { return jsonAPI{newHTTP1(o)} },
	"go_json2": func(o options) client { return jsonAPI{newHTTP2(o)} },
	"go_http1": func(o options) client { return httpAPI{newHTTP1(o)} },
}

type call func(ctx context.Context) error

func fail(format string, values ...any) {
	fmt.Println(strings.Join(strings.Fields(fmt.Sprintf(format, values...)), " "))
	os.Exit(1)
}

func check(what string, err error) {
	if err != nil {
		fail("%s: %v", what, err)
	}
}

var dials atomic.Int64

// The libraries hide the end of an HTTP/2 connection by opening another one.
func dialOnce(ctx context.Context, network, address string) (net.Conn, error) {
	if dials.Add(1) > 1 {
		fail("the connection was closed")
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func cancelledWithin(limit time.Duration, do call) call {
	return func(parent context.Context) error {
		ctx, cancel := context.WithCancel(parent)
		defer cancel()
		defer time.AfterFunc(time.Duration(rand.Int63n(int64(limit))), cancel).Stop()
		if err := do(ctx); ctx.Err() != context.Canceled {
			return err
		}
		return nil
	}
}

func expiringWithin(limit time.Duration, do call) call {
	return func(parent context.Context) error {
		deadline := time.Now().Add(time.Duration(rand.Int63n(int64(limit))))
		ctx, cancel := context.WithDeadline(parent, deadline)
		defer cancel()
		if err := do(ctx); time.Now().Before(deadline) {
			return err
		}
		return nil
	}
}

func works(c client, size int) map[string]call {
	value := strings.Repeat("v", size)
	put := func(ctx context.Context) error { return c.put(ctx, "written", value) }
	list := func(ctx context.Context) error { return c.list(ctx, size) }
	small := func(ctx context.Context) error {
		if rand.Intn(4) == 0 {
			return put(ctx)
		}
		return c.get(ctx, "small", size)
	}
	return map[string]call{
		"small":       small,
		"renewals":    c.renew,
		"watches":     func(ctx context.Context) error { return c.watch(ctx, "small", func(int) bool { return false }) },
		"cancels":     cancelledWithin(time.Millisecond, small),
		"deadlines":   expiringWithin(3*time.Millisecond, small),
		"messages":    c.stream,
		"lists":       list,
		"small_reads": list,
		"abandoned":   cancelledWithin(50*time.Millisecond, list),
		"values":      func(ctx context.Context) error { return c.get(ctx, "large", size) },
		"snapshot":    func(ctx context.Context) error { return c.snapshot(ctx, size) },
		"uploads":     put,
	}
}

func patiently(what string, do call) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	check(what, do(ctx))
}

func repeat(do call, callers, calls int) {
	var begun atomic.Int64
	var all sync.WaitGroup
	all.Add(callers)
	for i := 0; i < callers; i++ {
		go func() {
			defer all.Done()
			for begun.Add(1) <= int64(calls) {
				patiently("call", do)
			}
		}()
	}
	all.Wait()
}

// The bystander puts a key, and waits for the event. Its last put begins after the work.
func besideBystander(c client, work func()) {
	events := make(chan int)
	go func() {
		err := c.watch(context.Background(), "bystander", func(count int) bool { events <- count; return true })
		fail("the bystander's watch has ended: %v", err)
	}()
	expect := func(count int) {
		patiently("the bystander's watch", func(ctx context.Context) error {
			select {
			case found := <-events:
				if found != count {
					return fmt.Errorf("%d events instead of %d", found, count)
				}
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}
	expect(0)
	var isDone atomic.Bool
	go func() { work(); isDone.Store(true) }()
	for isLast := false; !isLast; {
		isLast = isDone.Load()
		patiently("the bystander's put", func(ctx context.Context) error { return c.put(ctx, "bystander", "v") })
		expect(1)
	}
}

func number(text string) int {
	found, err := strconv.Atoi(text)
	check("argument", err)
	return found
}

func main() {
	name, url, ca, work := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	callers, calls, size := number(os.Args[5]), number(os.Args[6]), number(os.Args[7])
	o := options{url: url, hasSmallReads: work == "small_reads"}
	if strings.HasPrefix(url, "https:") {
		pem, err := os.ReadFile(ca)
		check("CA", err)
		o.tls = &tls.Config{RootCAs: x509.NewCertPool()}
		o.tls.RootCAs.AppendCertsFromPEM(pem)
	}
	c := clients[name](o)
	besideBystander(c, func() { repeat(works(c, size)[work], callers, calls) })
}

func atLeast(expected, found int, err error) error {
	if err == nil && found < expected {
		return fmt.Errorf("the response has only %d of %d", found, expected)
	}
	return err
}
