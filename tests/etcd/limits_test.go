package etcd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
)

// TestRefusals sends requests that etcd accepts, and the largest of each kind that the gateway does.
func TestRefusals(t *testing.T) {
	g := startGateway(t, *node)
	s, key := server{g.address, dial(t, g.address)}, []byte("k")
	g.fill(t, "d", 4097)
	txn := func(comparisons, puts int) *pb.TxnRequest {
		r := &pb.TxnRequest{}
		for i := range comparisons {
			r.Compare = append(r.Compare, &pb.Compare{Key: fmt.Append(nil, "absent", i)})
		}
		for i := range puts {
			r.Success = append(r.Success, operation(&pb.PutRequest{Key: fmt.Append(nil, i)}))
		}
		return r
	}
	put := func(part string, count int) *pb.PutRequest {
		return &pb.PutRequest{Key: []byte(strings.Repeat(part, count))}
	}
	for _, c := range []struct {
		code              codes.Code
		refused, accepted proto.Message
	}{
		{codes.Unimplemented, &pb.TxnRequest{Compare: []*pb.Compare{{Key: key, RangeEnd: []byte("l")}}}, txn(1, 0)},
		{codes.InvalidArgument, put("a", 1000), put("a", textKeyMax)},
		{codes.InvalidArgument, put("\xff", textKeyMax), put("\xff", binaryKeyMax)},
		{codes.InvalidArgument, txn(64, 65), txn(64, 64)},
		{codes.InvalidArgument, &pb.TxnRequest{Success: []*pb.RequestOp{
			operation(&pb.DeleteRangeRequest{Key: key, RangeEnd: []byte{0}}), operation(put("k", 1))}}, put("k", 1)},
		{codes.OutOfRange, &pb.LeaseGrantRequest{TTL: daySeconds + 1}, &pb.LeaseGrantRequest{TTL: daySeconds}},
		{codes.ResourceExhausted, &pb.DeleteRangeRequest{Key: []byte("d"), RangeEnd: []byte("e")},
			&pb.DeleteRangeRequest{Key: []byte("d000001"), RangeEnd: []byte("e"), PrevKv: true}},
	} {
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

// TestPaging lists keys as Kubernetes does, and counts the bytes that the node sends for each.
func TestPaging(t *testing.T) {
	g := startGateway(t, *node)
	g.fill(t, "many/", 100_000)
	g.fill(t, "few/", 10_000)
	bytesPerKey := func(prefix string, count int) int {
		start, before := time.Now(), figure(*nodePID, "io", "wchar")
		for seen, from, revision := 0, prefix, int64(0); seen < count; {
			page := must(g.Get(t.Context(), from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)),
				clientv3.WithLimit(500), clientv3.WithRev(revision)))
			if len(page.Kvs) != 500 || page.Count != int64(count-seen) || page.More != (seen+500 < count) {
				t.Fatalf("after %d keys: %d keys, count %d, more %v", seen, len(page.Kvs), page.Count, page.More)
			}
			for _, kv := range page.Kvs {
				if string(kv.Key) != fmt.Sprintf("%s%06d", prefix, seen) {
					t.Fatalf("key %d is %q", seen, kv.Key)
				}
				seen, from = seen+1, string(kv.Key)+"\x00"
			}
			if revision == 0 {
				revision = page.Header.Revision
				must(g.Put(t.Context(), prefix+"later", ""))
			}
		}
		sent := (figure(*nodePID, "io", "wchar") - before) / count
		t.Logf("%d keys: %v and %d bytes for each", count, time.Since(start)/time.Duration(count), sent)
		return sent
	}
	// The figure includes the node's writes to its disk. A quadratic cost would make it ten times as high.
	if few, many := bytesPerKey("few/", 10_000), bytesPerKey("many/", 100_000); few < 100 || many > 3*few {
		t.Error("the bytes for each key should include its value, and not grow with the number of keys")
	}
}

func openWatches(t *testing.T, ctx context.Context, client pb.WatchClient, count int) pb.Watch_WatchClient {
	stream := must(client.Watch(ctx))
	go func() {
		for range count {
			stream.Send(createRequest(&pb.WatchCreateRequest{Key: []byte("w"), RangeEnd: []byte("x"), PrevKv: true}))
		}
	}()
	for range count {
		if r := must(stream.Recv()); !r.Created || r.Canceled {
			t.Fatal(show(r))
		}
	}
	return stream
}

func TestManyWatchers(t *testing.T) {
	for _, shape := range []struct{ connections, streams, watches int }{{1, 1, 10_000}, {100, 100, 1}} {
		t.Run(fmt.Sprint(shape.connections), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
			defer cancel()
			g := startGateway(t, *node)
			var streams []pb.Watch_WatchClient
			for range shape.connections {
				client := pb.NewWatchClient(dial(t, g.address))
				for range shape.streams {
					streams = append(streams, openWatches(t, ctx, client, shape.watches))
				}
			}
			// A copy of this value for each watcher would take 160 MB.
			revision := must(g.Put(ctx, "w", mebibyte[:16_000])).Header.Revision
			for _, stream := range streams {
				for seen := map[int64]bool{}; len(seen) < shape.watches; {
					r := must(stream.Recv())
					if seen[r.WatchId] || len(r.Events) != 1 || r.Events[0].Kv.ModRevision != revision {
						t.Fatal(show(r))
					}
					seen[r.WatchId] = true
				}
			}
			g.checkMemory(t)
		})
	}
}

// TestStalledWatchers stops reading one stream of a shared connection, and one whole connection.
func TestStalledWatchers(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	g := startGateway(t, *node)
	client := pb.NewWatchClient(dial(t, g.address))
	stalled, reading := openWatches(t, ctx, client, 1), openWatches(t, ctx, client, 1)
	nextJSON := postJSON(ctx, g.address, "watch", createRequest(&pb.WatchCreateRequest{Key: []byte("w")}))
	must(0, nextJSON(&pb.WatchResponse{}).Err())
	var revisions []int64
	expect := func(want []int64, receive func(*pb.WatchResponse) error) {
		var got []int64
		for len(got) < len(want) {
			var r pb.WatchResponse
			if err := receive(&r); err != nil || r.Canceled {
				t.Fatalf("after %d events: %v %s", len(got), err, show(&r))
			}
			for _, event := range r.Events {
				got = append(got, event.Kv.ModRevision)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("a watch received the revisions %v, not %v", got, want)
		}
	}
	for i := range 1000 {
		revisions = append(revisions, must(g.Put(ctx, "w", mebibyte[i:][:30_000])).Header.Revision)
		expect(revisions[i:], func(r *pb.WatchResponse) error { return reading.RecvMsg(r) })
	}
	expect(revisions, func(r *pb.WatchResponse) error { return stalled.RecvMsg(r) })
	expect(revisions, func(r *pb.WatchResponse) error { return nextJSON(r).Err() })
	g.checkMemory(t)
}
