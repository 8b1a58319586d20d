/* Waits for the steps of a rescue, shows its progress, and lists what it loses. */
#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/recovery/rescue_internal.h"
#include "cli/lib/shoal_encryption.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "crypto/check.h"
#include "crypto/name_cipher.h"
#include "node/base/s3_config.h"

struct rescue_key {
    struct rescue_key *next;
    char bucket[NAME_BUCKET_MAX + 1];
    bool is_found; /* this user has it */
    struct bucket_key key;
};

static const struct rescue_key *find_key(struct rescue_watch *w, const char *bucket) {
    char text[SHOAL_RECOVERY_KEY_SIZE];
    uint8_t secret[BUCKET_SECRET_SIZE];
    for (const struct rescue_key *known = w->keys; known; known = known->next) {
        if (strcmp(known->bucket, bucket) == 0) {
            return known;
        }
    }

    struct rescue_key *key = calloc(1, sizeof(*key));
    CHECK(key);
    (void)snprintf(key->bucket, sizeof(key->bucket), "%s", bucket);
    key->is_found = shoal_bucket_key_export(bucket, text) == 0 &&
                    bucket_key_parse_recovery(text, strlen(text), secret) && bucket_key_derive(secret, &key->key) == 0;
    explicit_bzero(text, sizeof(text));
    explicit_bzero(secret, sizeof(secret));
    key->next = w->keys;
    w->keys = key;
    return key;
}

/* Decrypts the name if this user has the key of its bucket. */
static void file_text(struct rescue_watch *w, const struct name *name, char out[NAME_TEXT_MAX + 1]) {
    char path[NAME_CIPHER_MAX + 1];
    struct name plain = *name;
    name_text(name, out);
    if (!name_cipher_has_form(name->key, name->key_size)) {
        return;
    }
    const struct rescue_key *key = find_key(w, name->bucket);
    if (!key->is_found || name_cipher_decrypt(&key->key, name->key, name->key_size, path) != 0) {
        return;
    }
    if (name_set_key(&plain, path, strlen(path)) == 0) {
        name_text(&plain, out);
    }
}

static int compare_names(const void *a, const void *b) {
    return strcmp(a, b);
}

static void add_name(struct rescue_watch *w, struct rescue_names *names, const struct name *name) {
    char text[NAME_TEXT_MAX + 1];
    if (name->bucket_size > 0) {
        file_text(w, name, text);
    } else {
        memcpy(text, name->key, name->key_size + 1);
    }
    if (!tfind(text, &names->tree, compare_names)) {
        char *copy = strdup(text);
        CHECK(copy);
        CHECK(tsearch(copy, &names->tree, compare_names));
        names->count++;
    }
}

static void file_lost(void *ctx, enum file_loss kind, const struct name *name) {
    struct rescue_watch *w = ctx;
    struct name plain;
    if (kind == SPACE_S3_ROW_DIFFERS) {
        rescue_name_s3_row(name->key, &plain);
        name = &plain;
    }
    add_name(w, &w->lost[kind], name);
}

void rescue_watch_left_behind(void *watch, uint32_t source, enum file_loss kind, const struct name *name) {
    struct rescue_watch *w = watch;
    add_name(w, kind == FILE_LEFT_BEHIND ? &w->left_files[source] : &w->left_keys[source], name);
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
        tdestroy(w->lost[kind].tree, free);
    }
    for (int source = 0; source < COMBINE_SOURCES_MAX; source++) {
        tdestroy(w->left_files[source].tree, free);
        tdestroy(w->left_keys[source].tree, free);
    }
    while (w->keys) {
        struct rescue_key *key = w->keys;
        w->keys = key->next;
        bucket_key_release(&key->key);
        free(key);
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
        [FILE_UNREADABLE] = "files that are unreadable, because some of their data is lost",
        [FILE_VERSION_UNREADABLE] = "files with an old version that is unreadable",
        [FILE_NAME_LOST] = "files known to have been in the lost arcs (others, such as small ones, cannot be named)",
        [FILE_ROW_LOST] = "files that have lost a version, or whose last put did not finish",
        [FILE_ONLY_OLD] = "files that were lost or removed, and still have an old version",
        [SPACE_S3_ROW_DIFFERS] = "S3 keys and rules in which the copies differ, so that a revocation may be undone",
        [SPACE_KEYS_LOST] = "spaces that have lost keys",
        [SPACE_NAME_LOST] = "new names of spaces whose name and settings are lost"};
    for (int kind = 0; kind < FILE_LOSSES; kind++) {
        if (w->lost[kind].count > 0) {
            printf("%s: %" PRIu64 "\n", headings[kind], w->lost[kind].count);
            twalk(w->lost[kind].tree, print_name);
        }
    }
    if (tfind(S3_CONFIG_SPACE, &w->lost[SPACE_KEYS_LOST].tree, compare_names)) {
        rescue_print_lost_rules();
    }
    for (const struct rescue_key *key = w->keys; key; key = key->next) {
        if (!key->is_found) {
            printf("The names in bucket %s look encrypted. A rescue decrypts them if $SHOAL_BUCKET_KEYS is a folder\n"
                   "with %s.key; encryption.md shows how to decrypt a single name.\n",
                   key->bucket, key->bucket);
        }
    }
}

static void print_left(const char *subject, const struct rescue_names *names, const char *path) {
    if (names->count > 0) {
        printf("%s that are left behind in %s: %" PRIu64 "\n", subject, path, names->count);
        twalk(names->tree, print_name);
    }
}

bool rescue_print_left_behind(const struct rescue_watch *w, uint32_t source, const char *path) {
    print_left("files", &w->left_files[source], path);
    print_left("keys", &w->left_keys[source], path);
    return w->left_files[source].count > 0 || w->left_keys[source].count > 0;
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
