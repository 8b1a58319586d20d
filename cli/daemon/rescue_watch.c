/* Waits for the steps of a rescue, shows its progress, and lists what it loses. */
#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/daemon/rescue_internal.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "crypto/check.h"

static int compare_names(const void *a, const void *b) {
    return strcmp(a, b);
}

static void file_lost(void *ctx, enum file_loss kind, const struct name *name) {
    struct rescue_watch *w = ctx;
    char text[NAME_TEXT_MAX + 1];
    if (name->bucket_size > 0) {
        name_text(name, text);
    } else {
        memcpy(text, name->key, name->key_size + 1);
    }
    if (!tfind(text, &w->names[kind], compare_names)) {
        char *copy = strdup(text);
        CHECK(copy);
        CHECK(tsearch(copy, &w->names[kind], compare_names));
        w->counts[kind]++;
    }
}

static bool progress_made(void *ctx, uint64_t size_bytes) {
    struct rescue_watch *w = ctx;
    progress_add(&w->progress, size_bytes);
    return !interrupt_came(w->interrupt_fd);
}

static void step_done(void *ctx, int status) {
    struct rescue_watch *w = ctx;
    w->is_done = true;
    w->status = status;
    uv_world_stop(w->world);
}

void rescue_watch_init(struct rescue_watch *w, struct uv_world *world, int interrupt_fd) {
    *w = (struct rescue_watch){.world = world, .interrupt_fd = interrupt_fd};
    progress_init(&w->progress, "rescue", PROGRESS_SIZE_UNKNOWN);
}

void rescue_watch_release(struct rescue_watch *w) {
    for (int kind = 0; kind < FILE_LOSSES; kind++) {
        tdestroy(w->names[kind], free);
    }
}

struct file_audit_events rescue_watch_events(struct rescue_watch *w) {
    return (struct file_audit_events){.lost = file_lost, .progress = progress_made, .done = step_done, .ctx = w};
}

int rescue_watch_wait(struct rescue_watch *w) {
    while (!w->is_done) {
        uv_world_run(w->world);
    }
    w->is_done = false;
    progress_clear(&w->progress);
    return w->status;
}

static void print_name(const void *node, VISIT visit, int depth) {
    (void)depth;
    if (visit == postorder || visit == leaf) {
        const char *name = *(char *const *)node;
        fputs("  ", stdout);
        format_name(stdout, name, strlen(name));
        putchar('\n');
    }
}

void rescue_print_losses(const struct rescue_watch *w) {
    static const char *const headings[FILE_LOSSES] = {
        [FILE_LEFT_BEHIND] = "files that are left behind, because only an unused copy of their arc has that version",
        [FILE_UNREADABLE] = "files that are unreadable, because some of their data is lost",
        [FILE_VERSION_UNREADABLE] = "files with an old version that is unreadable",
        [FILE_NAME_LOST] = "files known to have been in the lost arcs (others, such as small ones, cannot be named)",
        [FILE_ROW_LOST] = "files that have lost a version, or whose last put did not finish",
        [FILE_ONLY_OLD] = "files that were lost or removed, and still have an old version",
        [SPACE_KEY_LEFT_BEHIND] = "keys that are left behind, because only an unused copy of their arc has that value",
        [SPACE_KEYS_LOST] = "spaces that have lost keys",
        [SPACE_NAME_LOST] = "new names of spaces whose name and settings are lost"};
    for (int kind = 0; kind < FILE_LOSSES; kind++) {
        if (w->counts[kind] > 0) {
            printf("%s: %" PRIu64 "\n", headings[kind], w->counts[kind]);
            twalk(w->names[kind], print_name);
        }
    }
}

void rescue_print_buckets(const struct repair_report *report) {
    for (size_t i = 0; i < report->bucket_count; i++) {
        const struct repair_bucket *bucket = &report->buckets[i];
        if (bucket->names_missing > 0) {
            printf("files missing from bucket %s: %" PRIu64 "\n", bucket->name, bucket->names_missing);
        }
        if (bucket->lost_settings) {
            printf("bucket %s has lost settings; check them afterwards with 'shoal bucket stat'\n", bucket->name);
        }
    }
}

void rescue_print_files(const struct rescue_watch *w, uint64_t readable) {
    printf("readable files:        %" PRIu64 "\n", readable);
    rescue_print_losses(w);
}

void rescue_print_shortage(const struct shard_shortage *shortage) {
    if (shortage->chunks > 0) {
        printf("erasure-coded chunks with too few shards: %" PRIu64 "\n"
               "Rebuilding them needs the shards of at least %" PRIu32 " more %s. Give all surviving directories to\n"
               "'shoal rescue --from', including old copies and those from damaged disks.\n",
               shortage->chunks, shortage->missing, shortage->missing == 1 ? "node" : "nodes");
    }
}

void rescue_print_arcs(const char *label, const bool *marked, uint32_t arcs) {
    const char *before = label;
    for (uint32_t first = 0; first < arcs; first++) {
        uint32_t last = first;
        if (!marked[first]) {
            continue;
        }
        while (last + 1 < arcs && marked[last + 1]) {
            last++;
        }
        printf("%s%" PRIu32, before, first);
        if (last > first) {
            printf("-%" PRIu32, last);
        }
        before = ", ";
        first = last;
    }

    if (before != label) {
        printf("\n");
    }
}
