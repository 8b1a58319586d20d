/* Changes of a tree beside a mount that is far away, or stopped (node/fs/LEASES.md). */
#include <stdio.h>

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
    char names[FILES][8];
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
