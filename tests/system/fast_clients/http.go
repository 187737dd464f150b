// Go's net/http, as a client of the HTTP API and of etcd's JSON API.
package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"golang.org/x/net/http2"
)

type web struct {
	options
	http.Client
}

// A connection of HTTP/1.1, which only the client may close.
type connection struct {
	net.Conn
	isClosed atomic.Bool
}

func (c *connection) Read(into []byte) (int, error) {
	count, err := c.Conn.Read(into)
	if err != nil && !c.isClosed.Load() {
		fail("a connection was closed: %v", err)
	}
	return count, err
}

func (c *connection) Close() error {
	c.isClosed.Store(true)
	return c.Conn.Close()
}

func newHTTP1(o options) *web {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		open := new(net.Dialer).DialContext
		if o.tls != nil {
			open = (&tls.Dialer{Config: o.tls}).DialContext
		}
		opened, err := open(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &connection{Conn: opened}, nil
	}
	return &web{o, http.Client{Transport: &http.Transport{DialContext: dial, DialTLSContext: dial, MaxIdleConnsPerHost: 1000}}}
}

// Without TLS, net/http needs the package from which its HTTP/2 is copied.
func newHTTP2(o options) *web {
	if o.tls != nil {
		return &web{o, http.Client{Transport: &http.Transport{DialContext: dialOnce, TLSClientConfig: o.tls, ForceAttemptHTTP2: true}}}
	}
	dial := func(ctx context.Context, network, address string, _ *tls.Config) (net.Conn, error) {
		return dialOnce(ctx, network, address)
	}
	return &web{o, http.Client{Transport: &http2.Transport{AllowHTTP: true, DialTLSContext: dial}}}
}

func (w *web) do(ctx context.Context, method, target, body string, read func(io.Reader) error) error {
	request, err := http.NewRequestWithContext(ctx, method, w.url+target, strings.NewReader(body))
	check("request", err)
	response, err := w.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	if response.Close {
		fail("a connection was closed after a response")
	}
	return read(response.Body)
}

// Reads a whole body. json.Decoder, for example, begins with reads of 512 bytes.
func (w *web) all(size int) func(io.Reader) error {
	return func(body io.Reader) error {
		part := make([]byte, 512)
		if size > 1<<16 && !w.hasSmallReads {
			part = make([]byte, 1<<16)
		}
		for found := 0; ; {
			count, err := body.Read(part)
			if found += count; err == io.EOF {
				return atLeast(size, found, nil)
			} else if err != nil {
				return err
			}
		}
	}
}

// Reads a whole body, which must have so many messages with the word.
func counting(word string, expected int) func(io.Reader) error {
	return func(body io.Reader) error {
		text, err := io.ReadAll(body)
		return atLeast(expected, bytes.Count(text, []byte(word)), err)
	}
}

// Reads a watch. A line has the word once for each event, and the first line confirms the watch.
func following(word string, report func(int) bool) func(io.Reader) error {
	return func(body io.Reader) error {
		lines := bufio.NewScanner(body)
		for isFirst := true; lines.Scan(); isFirst = false {
			line := lines.Text()
			if strings.Contains(line, "error") || strings.Contains(line, "canceled") {
				return errors.New(line)
			}
			if count := strings.Count(line, word); (isFirst || count > 0) && !report(count) {
				return nil
			}
		}
		return fmt.Errorf("the response has ended: %v", lines.Err())
	}
}

type httpAPI struct{ *web }

func (c httpAPI) put(ctx context.Context, key, value string) error {
	return c.do(ctx, "PUT", "/kv/"+key, value, c.all(0))
}

func (c httpAPI) get(ctx context.Context, key string, size int) error {
	return c.do(ctx, "GET", "/kv/"+key, "", c.all(size))
}

func (c httpAPI) list(ctx context.Context, size int) error {
	return c.do(ctx, "GET", "/kv?prefix=list/", "", c.all(size))
}

func (c httpAPI) snapshot(ctx context.Context, size int) error {
	return c.do(ctx, "GET", "/backup", "", c.all(size))
}

func (c httpAPI) renew(ctx context.Context) error {
	return c.do(ctx, "POST", fmt.Sprint("/leases/", lease), "", counting("ttl_s", 1))
}

func (c httpAPI) stream(ctx context.Context) error {
	return c.do(ctx, "GET", "/watch?prefix=list/&initial=true&keys_only=true&until=now", "", counting("event: put", messages))
}

func (c httpAPI) watch(ctx context.Context, key string, report func(int) bool) error {
	return c.do(ctx, "GET", "/watch?key="+key, "", following("event: put", report))
}

type jsonAPI struct{ *web }

func quoted(text string) string { return `"` + base64.StdEncoding.EncodeToString([]byte(text)) + `"` }

func (c jsonAPI) put(ctx context.Context, key, value string) error {
	return c.do(ctx, "POST", "/v3/kv/put", `{"key":`+quoted(key)+`,"value":`+quoted(value)+`}`, c.all(0))
}

func (c jsonAPI) get(ctx context.Context, key string, size int) error {
	return c.do(ctx, "POST", "/v3/kv/range", `{"key":`+quoted(key)+`}`, c.all(size*4/3))
}

func (c jsonAPI) list(ctx context.Context, size int) error {
	return c.do(ctx, "POST", "/v3/kv/range", `{"key":`+quoted("list/")+`,"range_end":`+quoted("list0")+`}`, c.all(size*4/3))
}

func (c jsonAPI) snapshot(ctx context.Context, size int) error {
	return c.do(ctx, "POST", "/v3/maintenance/snapshot", "{}", c.all(size*4/3))
}

func (c jsonAPI) renewals(ctx context.Context, count int) error {
	body := strings.Repeat(fmt.Sprintf("{\"ID\":%d}\n", lease), count)
	return c.do(ctx, "POST", "/v3/lease/keepalive", body, counting(`"TTL"`, count))
}

func (c jsonAPI) renew(ctx context.Context) error  { return c.renewals(ctx, 1) }
func (c jsonAPI) stream(ctx context.Context) error { return c.renewals(ctx, messages) }

func (c jsonAPI) watch(ctx context.Context, key string, report func(int) bool) error {
	return c.do(ctx, "POST", "/v3/watch", `{"create_request":{"key":`+quoted(key)+`}}`, following("mod_revision", report))
}
