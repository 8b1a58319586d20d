// Bench is the client of tests/bench/versus for etcd's API. It uses etcd's own library.
//
//	bench [FLAG...] put|get ENDPOINT...     prints operations, operations per second, p99 in ms, and its own CPU µs each
//	bench [FLAG...] scatter ENDPOINT        writes -keys new keys with random names, and prints JSON as bench_s3 does
//	bench [-duration D] lag ENDPOINT        prints the median and p99 ms to an event, the median ms of its put, and the peak MB
//	bench leader ENDPOINT...                prints the position, from 1, of the member that leads
//	bench -kill PID resume ENDPOINT...      kills the process, and prints the ms until a write succeeds again
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	clients     = flag.Int("clients", 64, "clients, each with one request at a time")
	connections = flag.Int("connections", 3, "connections, spread over the endpoints")
	duration    = flag.Duration("duration", 5*time.Second, "length of the run")
	size        = flag.Int("size", 256, "bytes in a value")
	keys        = flag.Int("keys", 1000, "keys to draw from")
	batch       = flag.Int("batch", 1, "keys in one transaction of scatter")
	victim      = flag.Int("kill", 0, "the process that resume kills")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect returns when each connection has served a linearizable read.
func connect(ctx context.Context, endpoints []string, count int) (all []*clientv3.Client) {
	for i := range count {
		client, err := clientv3.New(clientv3.Config{Endpoints: endpoints[i%len(endpoints):][:1], Logger: zap.NewNop()})
		check(err)
		_, err = client.Get(ctx, "ready")
		check(err)
		all = append(all, client)
	}
	return all
}

func cpuMicroseconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000
}

func load(ctx context.Context, all []*clientv3.Client, puts bool) {
	latencies := make([][]time.Duration, *clients)
	start, cpu := time.Now(), cpuMicroseconds()
	var group sync.WaitGroup
	for i := range latencies {
		group.Go(func() {
			random, value := rand.NewChaCha8([32]byte{byte(i)}), make([]byte, *size)
			for time.Since(start) < *duration {
				op := clientv3.OpGet(fmt.Sprintf("bench/%08d", rand.IntN(*keys)))
				if puts {
					random.Read(value)
					op = clientv3.OpPut(string(op.KeyBytes()), string(value))
				}
				sent := time.Now()
				_, err := all[i%len(all)].Do(ctx, op)
				check(err)
				latencies[i] = append(latencies[i], time.Since(sent))
			}
		})
	}
	group.Wait()
	seconds, cpu := time.Since(start).Seconds(), cpuMicroseconds()-cpu
	sorted := slices.Sorted(slices.Values(slices.Concat(latencies...)))
	count := float64(len(sorted))
	fmt.Printf("%.0f %.0f %.2f %.1f\n", count, count/seconds, sorted[len(sorted)*99/100].Seconds()*1000, cpu/count)
}

func scatter(ctx context.Context, all []*clientv3.Client) {
	latencies := make([]time.Duration, (*keys+*batch-1) / *batch)
	var next, failed atomic.Int64
	var group sync.WaitGroup
	start := time.Now()
	for i := range *clients {
		group.Go(func() {
			random, value := rand.NewChaCha8([32]byte{byte(i)}), make([]byte, *size)
			for n := int(next.Add(1)) - 1; n < len(latencies); n = int(next.Add(1)) - 1 {
				puts := make([]clientv3.Op, min(*batch, *keys-n**batch))
				for k := range puts {
					random.Read(value)
					puts[k] = clientv3.OpPut(fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()), string(value))
				}
				sent := time.Now()
				if _, err := all[i%len(all)].Txn(ctx).Then(puts...).Commit(); err != nil {
					failed.Add(1)
				}
				latencies[n] = time.Since(sent)
			}
		})
	}
	group.Wait()
	rate := float64(*keys) / time.Since(start).Seconds()
	fmt.Printf(`{"requests":%d,"failed":%d,"per_second":%.2f,"p99_ms":%.2f}`+"\n", *keys, failed.Load(), rate, percentile(latencies, 99))
}

func leader(ctx context.Context, all []*clientv3.Client) int {
	return 1 + slices.IndexFunc(all, func(client *clientv3.Client) bool {
		status, err := client.Status(ctx, client.Endpoints()[0])
		check(err)
		return status.Leader == status.Header.MemberId
	})
}

// resume starts a new write every 5 ms, because a write that was forwarded to a dead leader may wait for a long timeout.
func resume(ctx context.Context, all []*clientv3.Client) time.Duration {
	if *victim <= 0 {
		log.Fatal("resume needs -kill")
	}
	_, err := all[0].Put(ctx, "resume", "")
	check(err)
	killed, written := time.Now(), make(chan time.Duration)
	check(syscall.Kill(*victim, syscall.SIGKILL))
	for i := 0; ; i++ {
		select {
		case took := <-written:
			return took
		case <-time.After(5 * time.Millisecond):
			check(ctx.Err())
		}
		go func() {
			if _, err := all[i%len(all)].Put(ctx, "resume", ""); err == nil {
				written <- time.Since(killed)
			}
		}()
	}
}

func main() {
	if flag.Parse(); flag.NArg() < 2 {
		log.Fatal("usage: bench [FLAG...] put|get|scatter|lag|leader|resume ENDPOINT...")
	}
	// A deadline would add a header to each request.
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(*duration+time.Minute, cancel)
	switch what, endpoints := flag.Arg(0), flag.Args()[1:]; what {
	case "put", "get":
		load(ctx, connect(ctx, endpoints, *connections), what == "put")
	case "scatter":
		scatter(ctx, connect(ctx, endpoints, *connections))
	case "lag":
		both := connect(ctx, endpoints, 2)
		lag(ctx, both[0], both[1])
	case "leader":
		fmt.Println(leader(ctx, connect(ctx, endpoints, len(endpoints))))
	case "resume":
		fmt.Println(resume(ctx, connect(ctx, endpoints, len(endpoints))).Milliseconds())
	default:
		log.Fatalf("unknown workload %q", what)
	}
}
