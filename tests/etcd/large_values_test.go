package etcd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// slack covers the bookkeeping of a space and of a few large values. It is less than one part of a value.
const slack = 16 << 10

var mebibyte = string(noise(0, 1<<20))

// contents returns the digest of each value that a client can see, and the sum of their sizes.
func (g *gateway) contents(t *testing.T) (digests map[string]string, size int) {
	r := must(g.Get(t.Context(), "", clientv3.WithPrefix()))
	if r.Count != int64(len(r.Kvs)) {
		t.Errorf("a range has %d keys, and counts %d", len(r.Kvs), r.Count)
	}
	digests = map[string]string{}
	for _, kv := range r.Kvs {
		digests[string(kv.Key)] = digest(kv.Value)
		size += len(kv.Value)
	}
	return digests, size
}

// awaitOnly waits until the space holds no more than the keys, each with a mebibyte.
func (g *gateway) awaitOnly(t *testing.T, keys ...string) {
	t.Helper()
	await(t, "the sweep of unused parts", func() bool { return g.spaceSize() <= len(keys)*len(mebibyte)+slack })
	want := map[string]string{}
	for _, key := range keys {
		want[key] = digest([]byte(mebibyte))
	}
	if got, _ := g.contents(t); !maps.Equal(got, want) {
		t.Fatalf("the space has %q, not %q", got, want)
	}
}

func TestBackup(t *testing.T) {
	ctx, g, backup := t.Context(), startGateway(t, *node), t.TempDir()+"/backup"
	must(g.Put(ctx, "secret", mebibyte[1:]))
	must(g.Put(ctx, "secret", mebibyte))
	must(g.Put(ctx, "\xff\x00", mebibyte))
	last := must(g.Put(ctx, "leased", mebibyte, clientv3.WithLease(must(g.Grant(ctx, 3600)).ID))).Header.Revision
	must(shoal("backup", "-d", *node, backup).Output())
	must(shoal("restore", "-d", *emptyNode, backup).Output())

	g = startGateway(t, *emptyNode)
	g.awaitOnly(t, "secret", "\xff\x00") // A backup leaves out keys with a lease.
	if revision := must(g.Delete(ctx, "secret")).Header.Revision; revision <= last {
		t.Errorf("revision %d follows %d", revision, last)
	}
	g.awaitOnly(t, "\xff\x00")
}

func TestUnusedParts(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	g := startGateway(t, *node)
	start := must(g.Put(ctx, "kept", mebibyte[1:])).Header.Revision
	live := g.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(start))
	revoked := must(g.Grant(ctx, 3600)).ID
	must(g.Put(ctx, "kept", mebibyte))
	must(g.Put(ctx, "kept", "", clientv3.WithIgnoreValue()))
	must(g.Put(ctx, "deleted", mebibyte))
	must(g.Delete(ctx, "deleted"))
	must(g.Txn(ctx).If(clientv3.Compare(clientv3.Version("kept"), "=", 0)).Then(clientv3.OpPut("never", mebibyte)).Commit())
	must(g.Put(ctx, "revoked", mebibyte, clientv3.WithLease(revoked)))
	must(g.Revoke(ctx, revoked))
	if _, err := g.Put(ctx, "refused", mebibyte, clientv3.WithLease(revoked)); err == nil {
		t.Error("a put with a revoked lease succeeded")
	}
	must(g.Put(ctx, "expired", mebibyte, clientv3.WithLease(must(g.Grant(ctx, 20)).ID)))
	g.awaitOnly(t, "kept")
	must(g.Put(ctx, "end", ""))

	want := []string{"kept 1048575", "kept 1048576", "kept 1048576", "deleted 1048576", "deleted 0", "revoked 1048576",
		"revoked 0", "expired 1048576", "expired 0", "end 0"}
	for _, responses := range []clientv3.WatchChan{live, g.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(start))} {
		var got []string
		for r := range responses {
			for _, event := range r.Events {
				got = append(got, fmt.Sprintf("%s %d", event.Kv.Key, len(event.Kv.Value)))
			}
			if slices.Contains(got, "end 0") {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("a watch received %q, not %q", got, want)
		}
	}
	if old := must(g.Get(ctx, "kept", clientv3.WithRev(start))); string(old.Kvs[0].Value) != mebibyte[1:] {
		t.Error("the sweep has changed an old revision")
	}
}

// Replaced values count against the quota until a sweep, so sweeps must keep up with a writer.
func TestUnusedPartsInSmallSpace(t *testing.T) {
	t.Parallel()
	g := startGateway(t, *node)
	must(shoal("space", "-d", *node, "set", g.space, "size=16MiB").Output())
	for range 40 {
		must(g.Put(t.Context(), "replaced", mebibyte))
	}
}

func TestAbandonedUpload(t *testing.T) {
	t.Parallel()
	survivor, attempt := startGateway(t, *node), 0
	var stored map[string]string
	await(t, "a kill in the middle of a put", func() bool {
		victim := startGateway(t, *node)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var puts sync.WaitGroup
		for range 6 {
			attempt++
			key := fmt.Sprint(attempt)
			puts.Go(func() {
				victim.Put(ctx, key, mebibyte)
				victim.process.Process.Kill()
				cancel()
			})
		}
		puts.Wait()
		victim.process.Wait()
		total, visible := survivor.spaceSize(), 0
		stored, visible = survivor.contents(t)
		return total > visible+slack*len(stored)+slack
	})
	// A commit that was under way at the kill may still be applied.
	await(t, "the release of the abandoned parts", func() bool {
		stored, _ = survivor.contents(t)
		return survivor.spaceSize() <= len(stored)*(len(mebibyte)+slack)
	})
	for key, value := range stored {
		if value != digest([]byte(mebibyte)) {
			t.Errorf("%q has a wrong value", key)
		}
	}
	must(survivor.Delete(t.Context(), "", clientv3.WithPrefix()))
	survivor.awaitOnly(t)
}
