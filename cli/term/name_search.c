/* Follows a typed name from its bucket down, and takes the most similar entry of each folder. */
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/name_search_internal.h"
#include "cli/term/spelling.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define SEARCH_MS 2000
#define LISTINGS_MAX 16
#define ENTRIES_MAX 200 /* of one listing */
#define BUCKETS_MAX 1000

struct nearest_search {
    struct shoal *shoal;
    size_t edits_max;
    uint64_t deadline_ms;
    unsigned listings;
};

/* The best entry so far for one part of the typed name. */
struct part_match {
    const char *typed;           /* the rest of the name */
    size_t size;                 /* of its first part */
    size_t cost;                 /* 0 only if the entry is the typed one */
    char entry[NAMES_TEXT_SIZE]; /* without its folder; empty if none is similar */
};

static struct part_match match_of(const char *typed) {
    return (struct part_match){.typed = typed, .size = strcspn(typed, "/"), .cost = SIZE_MAX};
}

static const char *rest_after(const struct part_match *match) {
    return match->typed + match->size + strspn(match->typed + match->size, "/");
}

static void consider(const struct nearest_search *search, struct part_match *match, const char *entry, bool is_folder) {
    const size_t size = strcspn(entry, "/");
    if (size == 0 || (!is_folder && rest_after(match)[0] != '\0')) {
        return;
    }
    const size_t edits = spelling_distance(match->typed, match->size, entry, size);
    if (edits > MIN(search->edits_max, match->size / 3)) {
        return;
    }

    const bool is_respelled = size != match->size || memcmp(entry, match->typed, size) != 0;
    const bool is_other_kind = is_folder != (match->typed[match->size] == '/');
    const size_t cost = 4 * edits + (is_respelled ? 2 : 0) + (is_other_kind ? 1 : 0);
    if (cost < match->cost) {
        match->cost = cost;
        (void)snprintf(match->entry, sizeof(match->entry), "%.*s%s", (int)size, entry, is_folder ? "/" : "");
    }
}

static struct shoal_op *with_deadline(const struct nearest_search *search, struct shoal_op *op) {
    const uint64_t now_ms = MIN(sys_monotonic_ms(), search->deadline_ms - 1);
    return shoal_op_set_timeout(op, search->deadline_ms - now_ms);
}

/* Considers the entries that start with `shared` bytes of the typed part. Returns their number, or an error. */
static int scan_folder(struct nearest_search *search, const char *folder, size_t shared, struct part_match *match) {
    char prefix[2 * NAMES_TEXT_SIZE];
    const struct shoal_file *file;
    const size_t key_size = strlen(strchr(folder, '/') + 1);
    if (search->listings == LISTINGS_MAX) {
        return SHOAL_ERR_TIMEOUT;
    }
    search->listings++;
    while (shared > 0 && (match->typed[shared] & 0xc0) == 0x80) {
        shared--; /* A prefix must not end within a UTF-8 sequence. */
    }

    (void)snprintf(prefix, sizeof(prefix), "%s%.*s", folder, (int)shared, match->typed);
    const struct shoal_list_options options = {.size = sizeof(options), .folders = true, .page_size = ENTRIES_MAX};
    struct shoal_op *op = with_deadline(search, shoal_list(search->shoal, prefix, &options));
    int count = 0, rc = 0;
    for (; count < ENTRIES_MAX && (rc = shoal_file_next(op, &file)) == 0; count++) {
        const char *entry = file->key + strnlen(file->key, key_size);
        consider(search, match, entry, strchr(entry, '/') != NULL);
    }
    shoal_op_free(op);
    return rc < 0 ? rc : count;
}

/* In a large folder, it bisects for the longest start of the typed part that any entry has. */
static void match_in_folder(struct nearest_search *search, const char *folder, struct part_match *match) {
    if (scan_folder(search, folder, 0, match) < ENTRIES_MAX) {
        return;
    }
    size_t present = 0, absent = match->size + 1;
    for (size_t shared = match->size; shared > present && match->cost > 0; shared = (present + absent) / 2) {
        const int count = scan_folder(search, folder, shared, match);
        if (count == 0) {
            absent = shared;
        } else if (count == ENTRIES_MAX) {
            present = shared;
        } else {
            return;
        }
    }
}

static bool descend(struct nearest_search *search, const char *bucket, const char *key, char out[NAMES_TEXT_SIZE]) {
    size_t size = (size_t)snprintf(out, NAMES_TEXT_SIZE, "%s", bucket);
    while (key[0] != '\0') {
        struct part_match match = match_of(key);
        match_in_folder(search, out, &match);
        if (match.entry[0] == '\0' || size + strlen(match.entry) >= NAMES_TEXT_SIZE) {
            return false;
        }
        size = (size_t)(stpcpy(out + size, match.entry) - out);
        key = rest_after(&match);
    }
    return true;
}

/* Considers one bucket, or with NULL all. Returns whether "default" was among them. */
static bool match_bucket(const struct nearest_search *search, const char *only, struct part_match *match) {
    const struct shoal_bucket *bucket;
    bool has_default = false;
    struct shoal_op *op = with_deadline(search, shoal_bucket_list(search->shoal, only));
    for (size_t i = 0; i < BUCKETS_MAX && shoal_bucket_next(op, &bucket) == 0; i++) {
        consider(search, match, bucket->name, true);
        has_default |= strcmp(bucket->name, "default") == 0;
    }
    shoal_op_free(op);
    return has_default;
}

static bool search_buckets(struct nearest_search *search, const char *typed, char out[NAMES_TEXT_SIZE]) {
    struct part_match bucket = match_of(typed);
    char name[SHOAL_BUCKET_MAX + 1];
    if (typed[bucket.size] == '/' && names_is_bucket(typed, bucket.size)) {
        names_bucket(typed, name);
        (void)match_bucket(search, name, &bucket); /* A list of all buckets would query every arc. */
    }
    if (bucket.cost == 0) {
        return descend(search, bucket.entry, rest_after(&bucket), out);
    }

    const bool has_default = match_bucket(search, NULL, &bucket);
    if (bucket.entry[0] != '\0' && descend(search, bucket.entry, rest_after(&bucket), out)) {
        return true;
    }
    /* The keys of an encrypted bucket must not appear in a request for another bucket. */
    if (bucket.cost == 0 || !has_default) {
        return false;
    }
    return descend(search, "default/", typed, out);
}

bool name_search(const struct cli_args *args, const char *typed, size_t edits_max, char out[NAMES_TEXT_SIZE]) {
    struct nearest_search search = {.edits_max = edits_max, .deadline_ms = sys_monotonic_ms() + SEARCH_MS};
    const struct cli_connect_params quietly = {.lazy = true, .quiet = true};
    if (typed[0] == '\0' || cli_connect(args, &quietly, -1, &search.shoal) != CLI_DONE) {
        return false;
    }
    const bool is_found = search_buckets(&search, typed, out);
    shoal_close(search.shoal);
    return is_found;
}
