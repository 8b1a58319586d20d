package etcd

import (
	"context"
	"fmt"
	"os/signal"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// TestPlannedStops is the load of tests/s3/with_planned_stops.py. It prints a line for each commit, until SIGTERM.
func TestPlannedStops(t *testing.T) {
	stop, cancel := signal.NotifyContext(t.Context(), syscall.SIGTERM)
	defer cancel()
	client := connect(t, gateways()...)
	session := must(concurrency.NewSession(client))
	first := must(client.Put(t.Context(), "counter", "")).Header.Revision
	watch := client.Watch(t.Context(), "counter", clientv3.WithRev(first+1))
	for version := int64(1); stop.Err() == nil; version++ {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		value := string(noise(byte(version), []int{10, 200_000}[version%8/7])) // A large one takes several requests.
		isNext := clientv3.Compare(clientv3.Version("counter"), "=", version)
		put := clientv3.OpPut("counter", value, clientv3.WithLease(session.Lease()))
		if !must(client.Txn(ctx).If(isNext).Then(put).Commit()).Succeeded {
			t.Fatalf("commit %d was applied twice", version)
		}
		if string(must(client.Get(ctx, "counter")).Kvs[0].Value) != value {
			t.Fatalf("commit %d has another value", version)
		}
		if response := <-watch; len(response.Events) != 1 || response.Events[0].Kv.Version != version+1 {
			t.Fatalf("the watch has no single event for commit %d: %v", version, response.Err())
		}
		cancel()
		fmt.Println(version)
		time.Sleep(30 * time.Millisecond)
	}
}
