/* The data that a distant mount reads ahead. */
#include <string.h>

#include "simnet/scenarios/mounted_internal.h"
#include "simnet/scenarios/remote_internal.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"

#define TRIP_MS 20
#define PAGE 4096

static struct mounted mount_remotely(struct sim_fixture *d) {
    return mount_bucket(d, remote_client_new(d, BUCKET "/\n"), BUCKET, true);
}

static void set_links(struct sim_fixture *d, uint32_t bytes_per_ms) {
    for (uint32_t node = 1; node <= NODES; node++) {
        sim_client_link_set(fixture_host(d, node), TRIP_MS / 2 * SIM_MS, bytes_per_ms);
    }
}

static void write_content(struct mounted *m, uint64_t seed, size_t size) {
    uint8_t *bytes = fixture_alloc(m->d, size);
    content_fill(seed, 0, bytes, size);
    const struct shoal_fs_call write = {
        .kind = SHOAL_FS_WRITE, .flags = SHOAL_FS_DURABLE, .data = bytes, .data_size = size};
    script_require(m->d->script, call(m, write).error == 0, "a file is written");
}

/* Checks a page, and returns whether the read has waited. */
static bool read_page(struct mounted *m, uint64_t seed, uint64_t offset) {
    uint8_t expected[PAGE];
    content_fill(seed, offset, expected, PAGE);
    struct client_op *op =
        start_call(m, (struct shoal_fs_call){.kind = SHOAL_FS_READ, .offset = offset, .length = PAGE});
    const bool waits = !has_ended(op);
    const bool has_page = fixture_run_until(m->d, CALL_MS, has_ended, op) && mount_result(op)->data_size == PAGE;
    script_expect(m->d->script, has_page && memcmp(mount_result(op)->data, expected, PAGE) == 0,
                  "wrong bytes at %" PRIu64, offset);
    client_op_free(op);
    return waits;
}

/* ---- random reads ---- */

#define BLOCKS 10
#define PARTS 16 /* of a block */

/* Reads a page in each of the first parts of all blocks, and returns how many reads have waited. */
static unsigned read_scattered(struct mounted m, uint64_t inode, unsigned parts) {
    unsigned misses = 0;
    open_file(&m, inode);
    for (uint64_t part = 0; part < parts; part++) {
        for (uint64_t block = 0; block < BLOCKS; block++) {
            misses += read_page(&m, 1, block * FS_BLOCK + part * (FS_BLOCK / PARTS) + PAGE);
        }
    }
    (void)call(&m, (struct shoal_fs_call){.kind = SHOAL_FS_RELEASE});
    return misses;
}

void scenario_mount_random_reads(struct script *s) {
    enum { FEW_PARTS = 6, NARROW_BYTES_PER_MS = 1000 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    struct mounted a = mount_through(d, 1, true);
    const uint64_t inode = create_file(&a);
    write_content(&a, 1, BLOCKS * (size_t)FS_BLOCK);

    const struct mounted b = mount_remotely(d);
    set_links(d, 0);
    script_expect(s, read_scattered(b, inode, FEW_PARTS) == FEW_PARTS * BLOCKS, "a few reads load whole blocks");
    unsigned misses = read_scattered(b, inode, PARTS);
    script_expect(s, misses < BLOCKS * PARTS / 2, "%u reads wait on a wide link", misses);
    set_links(d, NARROW_BYTES_PER_MS);
    misses = read_scattered(b, inode, PARTS);
    script_expect(s, misses > BLOCKS * PARTS * 3 / 4, "a narrow link carries whole blocks: %u reads wait", misses);
    fixture_end(d);
}

/* ---- the files of a directory ---- */

void scenario_mount_medium_files(struct script *s) {
    enum { FILES = 24, SIZE = 50000, CHANGED = 10, CHANGED_SEED = 100, WAITS_MAX = 4 };
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1, .near = true});
    (void)create_tree(d);
    struct mounted a = mount_through(d, 1, true), b = mount_remotely(d);
    struct shoal_fs_handle *written[FILES];
    char names[FILES][2] = {0};
    uint64_t inodes[FILES];
    set_links(d, 0);
    for (int i = 0; i < FILES; i++) {
        names[i][0] = (char)('A' + i);
        a.handle = NULL;
        a.handle = written[i] = call(&a, on_name(SHOAL_FS_CREATE, names[i])).handle;
        write_content(&a, (uint64_t)i, SIZE);
    }
    cache_result(&b, on_name(SHOAL_FS_LOOKUP, names[0]));
    for (int i = 0; i < FILES; i++) {
        inodes[i] = call(&b, on_name(SHOAL_FS_LOOKUP, names[i])).stat.inode;
    }

    unsigned waits = 0;
    for (int i = 0; i < FILES && !s->failed; i++) {
        if (i == CHANGED) {
            a.handle = written[i];
            write_content(&a, CHANGED_SEED, SIZE);
        }
        b.handle = NULL;
        b.handle = call(&b, (struct shoal_fs_call){.kind = SHOAL_FS_OPEN, .inode = inodes[i]}).handle;
        waits += read_page(&b, i == CHANGED ? CHANGED_SEED : (uint64_t)i, 0);
        fixture_run_for(d, 2 * TRIP_MS);
    }
    script_expect(s, waits <= WAITS_MAX, "%u files are not read ahead", waits);
    fixture_end(d);
}
