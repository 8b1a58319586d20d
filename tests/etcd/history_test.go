package etcd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

const (
	historyKeys = 6
	lastKey     = "h/last" // Its put ends the history.
)

// state describes a key. It is zero for a key that does not exist.
type state struct {
	value    string // a digest; no value is written twice
	revision int64
}

func digest(value []byte) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(value))
}

func stateOf(kv *mvccpb.KeyValue) state {
	if kv.GetVersion() == 0 {
		return state{}
	}
	return state{digest(kv.Value), kv.ModRevision}
}

// step is a request of a client, with its result.
type step struct {
	kind, key  string
	value      string // the digest of the value that it tried to write
	expected   state  // by a swap
	answered   bool
	wrote      bool
	saw        state            // the key before the request
	listed     map[string]state // all keys
	revision   int64
	sent, done int64
}

type change struct {
	key           string
	before, after state
	revision      int64
}

var register = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(current, input, _ any) (bool, any) {
		now, s := current.(state), input.(*step)
		if s.answered && s.saw != now || s.kind == "swap" && s.wrote != (s.expected == now) {
			return false, now
		}
		if !s.wrote {
			return true, now
		}
		if s.kind == "delete" {
			return true, state{}
		}
		return s.revision > now.revision, state{s.value, s.revision}
	},
}

func first(kvs []*mvccpb.KeyValue) *mvccpb.KeyValue {
	return append(kvs, nil)[0]
}

// perform fills in the result of a step, and returns the key as it found it. `known` is an earlier such result.
func (s *step) perform(ctx context.Context, kv clientv3.KV, value string, known *mvccpb.KeyValue) (seen *mvccpb.KeyValue) {
	if s.kind == "get" || s.kind == "list" {
		key, options := s.key, []clientv3.OpOption{}
		if s.kind == "list" {
			key, options = "h/", append(options, clientv3.WithPrefix())
		}
		r, err := kv.Get(ctx, key, options...)
		if err != nil {
			return nil
		}
		s.answered, s.revision, s.listed = true, r.Header.Revision, map[string]state{}
		for _, found := range r.Kvs {
			if s.listed[string(found.Key)] = stateOf(found); string(found.Key) == s.key {
				seen = found
			}
		}
		return seen
	}
	if s.kind == "put" {
		r, err := kv.Put(ctx, s.key, value, clientv3.WithPrevKV())
		if err != nil {
			return nil
		}
		s.answered, s.wrote, s.revision = true, true, r.Header.Revision
		return r.PrevKv
	}
	get, txn := clientv3.OpGet(s.key), kv.Txn(ctx)
	if s.kind == "delete" {
		txn.Then(get, clientv3.OpDelete(s.key), clientv3.OpPut("h/deleter", value)) // The put shows whether it was applied.
	} else {
		condition := clientv3.Compare(clientv3.ModRevision(s.key), "=", known.GetModRevision())
		if known.GetModRevision()%2 == 1 {
			condition = clientv3.Compare(clientv3.Value(s.key), "=", string(known.Value))
		}
		s.expected = stateOf(known)
		txn.If(condition).Then(get, clientv3.OpPut(s.key, value)).Else(get)
	}
	r, err := txn.Commit()
	if err != nil {
		return nil
	}
	s.answered, s.wrote, s.revision = true, r.Succeeded, r.Header.Revision
	return first(r.Responses[0].GetResponseRange().Kvs)
}

func runClient(stop context.Context, kv clientv3.KV, id uint64, start time.Time) (steps []*step) {
	g := &generator{Rand: rand.New(rand.NewPCG(*seed, id))}
	var key string
	var known *mvccpb.KeyValue
	for ; stop.Err() == nil; time.Sleep(time.Duration(g.IntN(40)) * time.Millisecond) {
		s := &step{kind: pick(g, "get", "get", "list", "put", "put", "swap", "swap", "swap", "delete"), key: key}
		if s.kind != "swap" || key == "" {
			s.key = fmt.Sprint("h/", g.IntN(historyKeys))
		}
		size := cmp.Or(sometimes(g, 500, 1<<19), sometimes(g, 25, 33_000+g.IntN(70_000)))
		value := fmt.Appendf(noise(0, size), "%d.%d", id, len(steps))
		s.value, s.sent = digest(value), int64(time.Since(start))
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		key, known = s.key, s.perform(ctx, kv, string(value), known)
		cancel()
		s.saw, s.done = stateOf(known), int64(time.Since(start))
		steps = append(steps, s)
	}
	return steps
}

// follow watches up to the last key. With several clients, it moves on to the next one every second.
func follow(t *testing.T, ctx context.Context, complete int64, clients ...*clientv3.Client) (changes []change) {
	for turn := 0; ctx.Err() == nil; turn++ {
		client := clients[turn%len(clients)]
		ctx, cancel := context.WithCancel(ctx)
		if len(clients) > 1 {
			time.AfterFunc(time.Second, cancel)
		}
		responses := client.Watch(ctx, "h/", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(complete+1))
		go func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				client.RequestProgress(ctx)
			}
		}()
		var ended error
		for r := range responses {
			ended = r.Err()
			if r.CompactRevision != 0 || len(r.Events) > 0 && r.Events[0].Kv.ModRevision <= complete {
				t.Errorf("a watch was complete up to %d, and then received %.300v", complete, fmt.Sprint(r))
				cancel()
				return changes
			}
			if r.IsProgressNotify() {
				complete = max(complete, r.Header.Revision)
			}
			for _, e := range r.Events {
				if complete = e.Kv.ModRevision; string(e.Kv.Key) == lastKey {
					cancel()
					return changes
				}
				changes = append(changes, change{string(e.Kv.Key), stateOf(e.PrevKv), stateOf(e.Kv), complete})
			}
		}
		// The library resumes a watch after any fault. Only one that requires a leader may end, and only for that reason.
		requiresLeader, _ := metadata.FromOutgoingContext(ctx)
		if ctx.Err() == nil && (ended != rpctypes.ErrNoLeader || requiresLeader == nil) {
			t.Errorf("a watch ended after revision %d: %v", complete, ended)
		}
		cancel()
		time.Sleep(10 * time.Millisecond)
	}
	t.Errorf("a watch has not come further than revision %d", complete)
	return changes
}

// createWatches has a creation under way at most moments, so that faults meet one. The library must be able to retry it.
func createWatches(t *testing.T, stop context.Context, client *clientv3.Client) {
	for ; stop.Err() == nil; time.Sleep(2 * time.Millisecond) {
		ctx, cancel := context.WithCancel(stop)
		if r := <-client.Watch(ctx, lastKey, clientv3.WithCreatedNotify()); !r.Created && stop.Err() == nil {
			t.Errorf("a watch was not created: %v", r.Err())
		}
		cancel()
	}
}

// settle finds out from the changes which unanswered requests were applied, and drops the others.
func settle(t *testing.T, steps []*step, changes []change) []*step {
	written := map[string]int64{}
	for _, c := range changes {
		if written[c.after.value] != 0 && c.after != (state{}) {
			t.Fatalf("a write was applied twice: at revision %d, and as %+v", written[c.after.value], c)
		}
		written[c.after.value] = c.revision
	}
	delete(written, "")
	steps = slices.DeleteFunc(steps, func(s *step) bool { return !s.answered && written[s.value] == 0 })
	for _, s := range steps {
		if !s.answered {
			s.wrote, s.revision, s.done = true, written[s.value], math.MaxInt64
		}
		if s.wrote != (written[s.value] != 0) || s.wrote && s.revision != written[s.value] {
			t.Fatalf("watches saw the value of %+v at revision %d", *s, written[s.value])
		}
		delete(written, s.value)
	}
	if len(written) > 0 {
		t.Fatalf("no client wrote these values: %v", written)
	}
	return steps
}

// checkRevisions checks what spans keys: revisions follow real time, and a list shows the revision in its header.
func checkRevisions(t *testing.T, steps []*step, changes []change) {
	slices.SortFunc(steps, func(a, b *step) int { return cmp.Compare(a.revision, b.revision) })
	keys := map[string]state{}
	latest := &step{} // the last one sent, of those with a lower revision
	for i, lower := 0, 0; i < len(steps); i++ {
		s := steps[i]
		for ; steps[lower].revision < s.revision; lower++ {
			if steps[lower].sent > latest.sent {
				latest = steps[lower]
			}
		}
		if s.done < latest.sent {
			t.Fatalf("the revision went back from %+v to %+v", *s, *latest)
		}
		for ; len(changes) > 0 && changes[0].revision <= s.revision; changes = changes[1:] {
			c := changes[0]
			if c.before != keys[c.key] {
				t.Fatalf("%+v follows %+v", c, keys[c.key])
			}
			if keys[c.key] = c.after; c.after == (state{}) {
				delete(keys, c.key)
			}
		}
		if s.kind == "list" && !maps.Equal(s.listed, keys) {
			t.Fatalf("%+v differs from the watched keys %v", *s, keys)
		}
	}
}

// TestHistory runs clients and watchers until SIGTERM, while its caller injects faults.
func TestHistory(t *testing.T) {
	stop, _ := signal.NotifyContext(t.Context(), syscall.SIGTERM)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var clients []*clientv3.Client
	for _, address := range gateways() {
		clients = append(clients, connect(t, address))
	}
	origin, start := must(clients[0].Get(ctx, lastKey)).Header.Revision, time.Now()
	var writers, watchers sync.WaitGroup
	steps, watched := make([][]*step, 3*len(clients)), make([][]change, len(clients)+2)
	for i, client := range clients {
		watchers.Go(func() { watched[i+2] = follow(t, ctx, origin, client) })
		watchers.Go(func() { createWatches(t, stop, connect(t, gateways()[i])) })
	}
	watchers.Go(func() { watched[0] = follow(t, ctx, origin, clients...) })
	watchers.Go(func() { watched[1] = follow(t, clientv3.WithRequireLeader(ctx), origin, connect(t, gateways()...)) })
	for i := range steps {
		writers.Go(func() { steps[i] = runClient(stop, clients[i%len(clients)], uint64(i), start) })
	}
	fmt.Fprintln(os.Stderr, "ready:")
	writers.Wait()

	time.AfterFunc(patience, cancel)
	must(clients[0].Put(ctx, lastKey, ""))
	changes := follow(t, ctx, origin, clients[0])
	watchers.Wait()
	for i, seen := range watched {
		if !slices.Equal(seen, changes) {
			t.Errorf("the %d events of watcher %d differ from the %d of a later watch", len(seen), i, len(changes))
		}
	}
	sent := len(slices.Concat(steps...))
	applied := settle(t, slices.Concat(steps...), changes)
	checkRevisions(t, applied, changes)
	byKey, counts := map[string][]porcupine.Operation{}, map[string]int{}
	for _, s := range applied {
		byKey[s.key] = append(byKey[s.key], porcupine.Operation{Input: s, Call: s.sent, Return: s.done})
		counts[fmt.Sprintf("%s/wrote=%v/answered=%v", s.kind, s.wrote, s.answered)]++
	}
	for key, operations := range byKey {
		if result := porcupine.CheckOperationsTimeout(register, operations, patience); result != porcupine.Ok {
			t.Errorf("the history of %s is not linearizable: %s", key, result)
		}
	}
	if counts["swap/wrote=true/answered=true"] == 0 || counts["swap/wrote=false/answered=true"] == 0 {
		t.Error("the history lacks a swap that succeeded or one that failed")
	}
	t.Logf("%d events; %d requests failed without effect; the others: %v", len(changes), sent-len(applied), counts)
}
