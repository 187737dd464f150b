// The client of the benchmark. It reads commands from stdin and prints one result for each, both as lines of JSON.
// All stores are measured by the same process, so they share its heap and its garbage collector.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"sort"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/pkg/transport"
	"go.uber.org/zap"
)

const patience = 2 * time.Minute // for a write, and beyond the planned duration of a mixed step

type command struct {
	Do            string
	Endpoints     []string
	CA, Cert, Key string
	Seconds       float64
	Operations    int64   // if not 0, a measurement ends after so many, instead of after Seconds
	Patience      float64 // seconds, for the last operations of a measurement
	Started       float64 // when the store's process started, in seconds since 1970
	Workload      string
	Nodes         int  // of the simulated cluster
	Connections   int  // to each endpoint; 0 means 1
	Bytes         int  // of each value
	Pods          bool // realistic values, instead of repeated letters and random bytes
	From, To      int  // the numbers of the operations that are sent
	contents
}

type result map[string]any

var commands = map[string]func(command) (result, error){
	"workloads":  listWorkloads,
	"fill":       fill,
	"fill large": fillLarge,
	"measure":    measure,
	"mixed":      mixed,
	"scatter":    scatter,
	"beside":     beside,
	"relist":     relist,
}

// errWrong marks a wrong response, as opposed to a late or a missing one.
var errWrong = errors.New("wrong response")

func wrong(format string, arguments ...any) error {
	return fmt.Errorf("%w: %s", errWrong, fmt.Sprintf(format, arguments...))
}

var clients = map[string]*etcd.Client{}

// connect returns a client with one connection to each endpoint.
func (c command) connect() (client *etcd.Client) {
	logging := zap.NewProductionConfig()
	logging.Level.SetLevel(zap.ErrorLevel)
	config := etcd.Config{Endpoints: c.Endpoints, LogConfig: &logging}
	var err error
	if c.CA != "" {
		config.TLS, err = transport.TLSInfo{TrustedCAFile: c.CA, CertFile: c.Cert, KeyFile: c.Key}.ClientConfig()
	}
	if err == nil {
		client, err = etcd.New(config)
	}
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// client stays connected for later commands with the same name.
func (c command) client(name string) *etcd.Client {
	name = fmt.Sprint(name, c.Endpoints)
	if clients[name] == nil {
		clients[name] = c.connect()
	}
	return clients[name]
}

func (c command) patience() time.Duration { return time.Duration(c.Patience * float64(time.Second)) }

func (c command) duration() time.Duration { return time.Duration(c.Seconds * float64(time.Second)) }

// limited ends after a time. Unlike a deadline, that adds nothing to the requests.
func limited(duration time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(duration, cancel)
	return ctx, func() { timer.Stop(); cancel() }
}

// parallel waits for all workers, and returns the first error.
func parallel(workers int, work func(worker int) error) error {
	var all sync.WaitGroup
	failures := make(chan error, workers)
	for i := 0; i < workers; i++ {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			if err := work(i); err != nil {
				failures <- err
			}
		}(i)
	}
	all.Wait()
	close(failures)
	return <-failures
}

// putAll sends the puts with the numbers [from, to) in concurrent transactions, and reports the revision of each.
func putAll(client *etcd.Client, from, to int, put func(int) etcd.Op, done func(number int, revision int64)) error {
	const workers, batch = 8, 50
	var reporting sync.Mutex
	return parallel(workers, func(worker int) error {
		for first := from + worker*batch; first < to; first += workers * batch {
			var puts []etcd.Op
			for i := first; i < first+batch && i < to; i++ {
				puts = append(puts, put(i))
			}
			ctx, cancel := limited(patience)
			response, err := client.Txn(ctx).Then(puts...).Commit()
			cancel()
			if err != nil {
				return err
			}
			reporting.Lock()
			for i := range puts {
				done(first+i, response.Header.Revision)
			}
			reporting.Unlock()
		}
		return nil
	})
}

// percentile returns the number of durations, and the least that this share of them does not exceed, in milliseconds.
func percentile(percent int, groups [][]time.Duration) (int, float64) {
	var all []time.Duration
	for _, group := range groups {
		all = append(all, group...)
	}
	if len(all) == 0 {
		return 0, 0
	}
	sort.Slice(all, func(a, b int) bool { return all[a] < all[b] })
	return len(all), all[(len(all)*percent+99)/100-1].Seconds() * 1000
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for input.More() {
		var c command
		if err := input.Decode(&c); err != nil {
			log.Fatal(err)
		}
		choose(c.Pods)
		figures, err := commands[c.Do](c)
		if errors.Is(err, context.Canceled) {
			err = errors.New("timed out")
		}
		if err != nil {
			figures = result{"error": err.Error()}
		}
		if err := output.Encode(figures); err != nil {
			log.Fatal(err)
		}
	}
}
