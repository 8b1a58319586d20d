/* Changes of a tree beside a mount that is far away, or stopped (node/fs/LEASES.md). */
#include <stdio.h>
#include <string.h>

#include "simnet/scenarios/mounted_internal.h"
#include "simnet/scenarios/remote_internal.h"
#include "simnet/scenarios/scenarios.h"

static struct shoal_fs_call on_entry(enum shoal_fs_kind kind, uint64_t directory, const char *name) {
    return (struct shoal_fs_call){.kind = kind, .inode = directory, .name = name, .to.mode = FS_FILE};
}

void scenario_mount_idle_reader(struct script *s) {
    enum { FILES = 30, TRIP_MS = 100 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true);
    struct mounted reader = mount_bucket(d, remote_client_new(d, BUCKET "/\n"), BUCKET, true);
    char names[FILES][16];
    set_bucket(&a, (struct bucket_settings){.changed_ms = 1}); /* It keeps no removed files. */
    for (uint32_t node = 1; node <= NODES; node++) {
        sim_client_link_set(fixture_host(d, node), TRIP_MS / 2 * SIM_MS, 0);
    }
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "%d", i);
        (void)call(&a, on_entry(SHOAL_FS_MAKE, SHOAL_FS_ROOT, names[i]));
    }
    cache_result(&reader, on_name(SHOAL_FS_LOOKUP, names[0]));
    for (int i = 0; i < FILES; i++) {
        (void)call(&reader, on_name(SHOAL_FS_LOOKUP, names[i]));
    }
    fixture_run_for(d, FS_POLL_MS);

    int slow_removals = 0;
    for (int i = 0; i < FILES; i++) {
        const uint64_t since_ms = now_ms(d);
        script_require(s, call(&a, on_name(SHOAL_FS_UNLINK, names[i])).error == 0, "a file is removed");
        slow_removals += now_ms(d) - since_ms >= TRIP_MS;
    }
    script_expect(s, slow_removals == 1, "%d removals wait for an idle mount", slow_removals);
    script_expect(s, call(&reader, on_name(SHOAL_FS_LOOKUP, names[1])).error == ENOENT, "it keeps a returned lease");
    fixture_end(d);
}

/* A mount without leases, so that each call is a request. */
static struct mounted mount_uncached(struct sim_fixture *d, uint32_t node, const char *directory) {
    struct mounted m = mount_with(d, node, (struct shoal_fs_options){.directory = directory});
    (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_UNCACHE});
    return m;
}

/* Returns whether the call waits. It is left running. */
static bool waits(struct mounted *m, struct shoal_fs_call c) {
    return !fixture_run_until(m->d, FS_POLL_MS / 8, has_ended, start_call(m, c));
}

/* Stops the mount with a lease on this directory, and on no other. */
static void stop_with_lease(struct mounted *m, uint64_t directory) {
    fixture_run_for(m->d, 2 * FS_LEASE_MS);
    cache_result(m, on_entry(SHOAL_FS_LOOKUP, directory, "absent"));
    suspend(m, 2 * FS_TERM_MS);
}

static void expect_logged_delay(struct sim_fixture *d, uint32_t leader) {
    const struct log *log = &d->stage.swarm.nodes[leader - 1].log;
    const struct log_entry *entry = log_entry_after(log, 0);
    while (entry && !strstr(entry->message, "the mount of bucket " BUCKET " by local uid")) {
        entry = log_entry_after(log, entry->serial);
    }
    script_expect(d->script, entry && strstr(entry->message, "on node 2 has delayed"), "no log names the mount");
}

void scenario_mount_bystanders(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    const uint32_t group = create_tree(d);
    struct mounted a = mount_uncached(d, 1, NULL), b = mount_uncached(d, 3, NULL), stopped = mount_through(d, 2, true);
    struct mounted tenant = mount_uncached(d, 3, "apart"), late_tenant = mount_uncached(d, 3, "renamed");
    const uint64_t cached = make_directory(&a, SHOAL_FS_ROOT, "cached"),
                   apart = make_directory(&a, SHOAL_FS_ROOT, "apart");
    const uint64_t target = make_directory(&a, SHOAL_FS_ROOT, "target"),
                   source = make_directory(&a, SHOAL_FS_ROOT, "source");
    set_bucket(&a, (struct bucket_settings){.changed_ms = 1}); /* It keeps no removed files. */
    (void)call(&a, on_entry(SHOAL_FS_MAKE, cached, "moved"));
    (void)call(&a, on_entry(SHOAL_FS_MAKE, source, "rival"));
    (void)call(&tenant, (struct shoal_fs_call){.kind = SHOAL_FS_ATTACH});
    struct mounted locker = mount_through(d, 3, true);
    open_file(&locker, call(&a, on_entry(SHOAL_FS_MAKE, apart, "locked")).stat.inode);

    stop_with_lease(&stopped, cached);
    script_require(s, waits(&a, renaming(cached, "moved", target, "moved")), "a stopped mount holds a rename");
    script_expect(s, !waits(&b, on_entry(SHOAL_FS_MAKE, apart, "new")), "a change elsewhere waits");
    script_expect(s, !waits(&b, on_name(SHOAL_FS_MAKE, "above")), "a change of a parent directory waits");
    script_expect(s, !waits(&tenant, on_entry(SHOAL_FS_LOOKUP, apart, "new")), "a tenant waits");
    script_expect(s, !waits(&locker, (struct shoal_fs_call){.kind = SHOAL_FS_LOCK, .lock.mode = SHOAL_FS_EXCLUSIVE}),
                  "a lock of another file waits");
    script_expect(s, waits(&b, on_entry(SHOAL_FS_LOOKUP, target, "moved")), "a held rename shows at its target");
    struct shoal_fs_call refused = renaming(source, "rival", target, "moved");
    refused.flags = SHOAL_FS_NO_REPLACE;
    script_expect(s, waits(&b, refused), "a refusal shows a held rename");
    script_expect(s, waits(&b, on_entry(SHOAL_FS_UNLINK, source, "rival")),
                  "a change overtakes a refusal that needs it");
    script_expect(s, waits(&b, on_name(SHOAL_FS_SNAPSHOT, "early")), "a snapshot has a change that a cache lacks");

    stop_with_lease(&stopped, SHOAL_FS_ROOT);
    if (!s->failed) {
        expect_logged_delay(d, fixture_leader(d, group));
    }
    const struct client_op *held = start_call(&a, renaming(SHOAL_FS_ROOT, "source", SHOAL_FS_ROOT, "renamed"));
    script_require(s, !fixture_run_until(d, FS_POLL_MS / 8, has_ended, held), "it holds the rename of a directory");
    script_expect(s, !waits(&tenant, on_entry(SHOAL_FS_MAKE, apart, "newer")), "a tenant waits for a change beside it");
    script_expect(s, waits(&late_tenant, on_entry(SHOAL_FS_LOOKUP, target, "any")), "a scope shows a held rename");
    sim_driver_disconnect(a.driver);
    script_expect(s, !fixture_run_until(d, FS_POLL_MS, has_ended, held), "a retry returns before the recall");
    script_expect(s, fixture_run_until(d, CALL_MS, has_ended, held) && mount_result(held)->error == 0, "it fails");
    (void)call(&a, on_name(SHOAL_FS_SNAPSHOT_REMOVE, "early"));
    fixture_end(d);
}
