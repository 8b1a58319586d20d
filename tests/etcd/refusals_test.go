package etcd

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
)

// longPrefix is as long as that of the objects of a custom resource of Kubernetes can be.
var longPrefix = "/registry/" + strings.Repeat("g", 253) + "/" + strings.Repeat("r", 63) + "/" + strings.Repeat("n", 63) + "/"

// limit has a request that etcd accepts and the gateway refuses, and the largest of that kind that the gateway accepts.
type limit struct {
	code              codes.Code
	refused, accepted proto.Message
}

func (g *gateway) checkLimits(t *testing.T, limits []limit) {
	s := server{g.address, dial(t, g.address)}
	for _, c := range limits {
		before, _ := g.contents(t)
		_, result := s.call(c.refused, false)
		t.Logf("%.60s: %v", show(c.refused), result.Err())
		if after, _ := g.contents(t); result.Code() != c.code || !maps.Equal(before, after) {
			t.Errorf("that request should fail with %v, and change nothing", c.code)
		}
		if _, result = s.call(c.accepted, false); result.Err() != nil {
			t.Errorf("%.200s: %v", show(c.accepted), result.Err())
		}
	}
}

func (g *gateway) putAll(t *testing.T, keys []string, value string, options ...clientv3.OpOption) {
	for batch := range slices.Chunk(keys, 64) {
		var puts []clientv3.Op
		for _, key := range batch {
			puts = append(puts, clientv3.OpPut(key, value, options...))
		}
		must(g.Txn(t.Context()).Then(puts...).Commit())
	}
}

func numbered(prefix string, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("%s%06d", prefix, i))
	}
	return keys
}

func flatTxn(prefix string, comparisons, puts int) *pb.TxnRequest {
	r := &pb.TxnRequest{}
	for _, key := range numbered("absent", comparisons) {
		r.Compare = append(r.Compare, &pb.Compare{Key: []byte(key)})
	}
	for _, key := range numbered(prefix, puts) {
		r.Success = append(r.Success, operation(&pb.PutRequest{Key: []byte(key)}))
	}
	return r
}

func deleteRange(key, end string) *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}
}

func TestRefusals(t *testing.T) {
	g := startGateway(t, *node)
	nested := func(last int) *pb.TxnRequest {
		r := flatTxn("outer", 0, last)
		for i := range 8 {
			r.Success = append(r.Success, operation(flatTxn(fmt.Sprint("inner", i), 0, 63)))
		}
		return r
	}
	lease := must(g.Grant(t.Context(), 3600)).ID
	g.putAll(t, numbered("leased", 4095), "", clientv3.WithLease(lease))
	g.putAll(t, numbered(longPrefix, 501), "")
	g.checkLimits(t, []limit{
		{codes.InvalidArgument, nested(9), nested(8)},
		{codes.InvalidArgument, &pb.TxnRequest{Success: []*pb.RequestOp{operation(deleteRange("k", "\x00")),
			operation(&pb.PutRequest{Key: []byte("k")})}}, &pb.PutRequest{Key: []byte("k")}},
		{codes.ResourceExhausted, &pb.PutRequest{Key: []byte("leased"), Lease: int64(lease)},
			&pb.PutRequest{Key: []byte("leased000000"), Lease: int64(lease)}},
		{codes.ResourceExhausted, deleteRange(longPrefix, longPrefix+"~"), deleteRange(longPrefix+"000001", longPrefix+"~")},
	})
}

// expectDelete deletes a prefix, and requires one event for each key, in order and in one revision.
func (g *gateway) expectDelete(t *testing.T, prefix string, keys []string, options ...clientv3.OpOption) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	start := time.Now()
	r := must(g.Delete(ctx, prefix, clientv3.WithPrefix()))
	t.Logf("%d keys were deleted in %v", r.Deleted, time.Since(start))
	var got []string
	for _, event := range (<-g.Watch(ctx, prefix, append(options, clientv3.WithPrefix(), clientv3.WithRev(r.Header.Revision))...)).Events {
		if event.Kv.ModRevision == r.Header.Revision && (len(options) == 0 || string(event.PrevKv.Key) == string(event.Kv.Key)) {
			got = append(got, string(event.Kv.Key))
		}
	}
	t.Logf("their events arrived after %v", time.Since(start))
	if r.Deleted != int64(len(keys)) || !slices.Equal(got, slices.Sorted(slices.Values(keys))) {
		t.Errorf("%d of %d keys were deleted, with %d events", r.Deleted, len(keys), len(got))
	}
}

func TestLimitOfDeletes(t *testing.T) {
	g := startGateway(t, *node)
	g.fill(t, "d", 100_001)
	if _, err := g.Delete(t.Context(), "d", clientv3.WithPrefix()); err == nil || !strings.Contains(err.Error(), "in batches") {
		t.Fatalf("a delete beyond the limit: %v", err)
	}
	g.expectDelete(t, "d00", numbered("d", 10_000), clientv3.WithPrevKV())
	if r := must(g.Delete(t.Context(), "d01", clientv3.WithRange("d015"+longPrefix))); r.Deleted != 5000 {
		t.Errorf("a delete with a long bound removed %d keys", r.Deleted)
	}
}

// TestLimitsOfCheckPerf stores and deletes the keys of "etcdctl check perf".
func TestLimitsOfCheckPerf(t *testing.T) {
	g, random := startGateway(t, *node), rand.New(rand.NewPCG(*seed, 0))
	var keys []string
	for range 150 * 60 {
		key := make([]byte, 256)
		binary.PutVarint(key, random.Int64())
		keys = append(keys, "/etcdctl-check-perf/"+string(key))
	}
	g.putAll(t, keys, mebibyte[:1024])
	g.expectDelete(t, "/etcdctl-check-perf/", keys)
}

// TestLimitOfKeys pages through keys that differ only near their ends. A sweep must keep the parts of their values.
func TestLimitOfKeys(t *testing.T) {
	t.Parallel()
	g, keys := startGateway(t, *node), numbered(longPrefix+strings.Repeat("o", 247), 1000)
	g.putAll(t, keys, "")
	var got []string
	for from, more := longPrefix, true; more; from = got[len(got)-1] + "\x00" {
		page := must(g.Get(t.Context(), from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(longPrefix)), clientv3.WithLimit(300)))
		if page.Count != int64(len(keys)-len(got)) {
			t.Errorf("after %d keys, a page counts %d", len(got), page.Count)
		}
		for _, kv := range page.Kvs {
			got = append(got, string(kv.Key))
		}
		more = page.More
	}
	if !slices.Equal(got, keys) {
		t.Errorf("the pages have %d keys, or another order", len(got))
	}
	g.expectDelete(t, "/registry/", keys)

	must(g.Put(t.Context(), keys[0], mebibyte[1:]))
	must(g.Put(t.Context(), keys[0], mebibyte))
	g.awaitOnly(t, keys[0])
}

func TestLimitOfWatchedKeys(t *testing.T) {
	g := startGateway(t, *node)
	stream := must(pb.NewWatchClient(dial(t, g.address)).Watch(t.Context()))
	watch := func() *pb.WatchResponse {
		must(0, stream.Send(createRequest(&pb.WatchCreateRequest{Key: []byte(strings.Repeat("k", 1<<20))})))
		return must(stream.Recv())
	}
	for count := 0; !watch().Canceled; count++ {
		if count == 100 {
			t.Fatal("the keys of watchers have no limit")
		}
	}
	stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{}}})
	if must(stream.Recv()); watch().Canceled {
		t.Error("a cancelled watcher still counts")
	}
}

func TestLimitOfLeases(t *testing.T) {
	g := startGateway(t, *node)
	var clients sync.WaitGroup
	for range 100 {
		clients.Go(func() {
			for range 101 {
				must(g.Grant(t.Context(), 3600))
			}
		})
	}
	clients.Wait()
	// kube-apiserver adds a minute to its --event-ttl.
	lease := must(g.Grant(t.Context(), daySeconds+60)).ID
	must(g.Put(t.Context(), "event", mebibyte, clientv3.WithLease(lease)))
	if ttl, count := must(g.KeepAliveOnce(t.Context(), lease)).TTL, len(must(g.Leases(t.Context())).Leases); ttl != daySeconds+60 || count != 10_101 {
		t.Errorf("the last of %d leases has a TTL of %d", count, ttl)
	}
}

// TestLimitByRangeComparison lets clients race to be the only key of a range.
func TestLimitByRangeComparison(t *testing.T) {
	g := startGateway(t, *node)
	for _, prefix := range numbered("race", 50) {
		var clients sync.WaitGroup
		var winners atomic.Int32
		for _, key := range numbered(prefix, 8) {
			clients.Go(func() {
				isEmpty := clientv3.Compare(clientv3.CreateRevision(prefix), "=", 0).WithPrefix()
				if must(g.Txn(t.Context()).If(isEmpty).Then(clientv3.OpPut(key, "")).Commit()).Succeeded {
					winners.Add(1)
				}
			})
		}
		clients.Wait()
		if winners.Load() != 1 {
			t.Fatalf("%d clients found %s empty", winners.Load(), prefix)
		}
	}
}
