/* Lists the references to this node's lost chunks, a page at a time, in the order of their digests and versions. */
#include <stdlib.h>
#include <string.h>

#include "node/chunks/repair_internal.h"
#include "node/machine/losses.h"

struct lost_listing {
    TAILQ_ENTRY(lost_listing) link;
    struct chunks *chunks;
    struct digest digest; /* the last reference that was read */
    struct version version;
    struct digest upcoming[LOST_ROWS_MAX]; /* the following lost chunks, in order */
    uint32_t upcoming_count, upcoming_next;
    struct lost_page page;
    chunks_lost_cb *cb;
    void *ctx;
};

static void listing_free(struct lost_listing *l) {
    TAILQ_REMOVE(&l->chunks->lost_listings, l, link);
    free(l);
}

static void listing_end(struct lost_listing *l, int status) {
    l->page.incomplete = l->chunks->repair->lost_untracked;
    l->cb(l->ctx, status, &l->page);
    listing_free(l);
}

static bool precedes(const struct digest *a, const struct digest *b) {
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) < 0;
}

/* The table is not sorted, so this is an insertion sort that keeps only the smallest digests. */
static void find_upcoming(struct lost_listing *l) {
    l->upcoming_count = l->upcoming_next = 0;
    for (const struct repair_item *it = l->chunks->repair->items; it; it = it->hh.next) {
        if (it->presence != PRESENCE_LOST || !precedes(&l->digest, &it->digest)) {
            continue;
        }
        if (l->upcoming_count < LOST_ROWS_MAX) {
            l->upcoming_count++;
        } else if (!precedes(&it->digest, &l->upcoming[LOST_ROWS_MAX - 1])) {
            continue;
        }
        uint32_t at = l->upcoming_count - 1;
        for (; at > 0 && precedes(&it->digest, &l->upcoming[at - 1]); at--) {
            l->upcoming[at] = l->upcoming[at - 1];
        }
        l->upcoming[at] = it->digest;
    }
}

/* Moves to the start of the next lost chunk. Returns false if there is none. */
static bool next_chunk(struct lost_listing *l) {
    if (l->upcoming_next == l->upcoming_count) {
        find_upcoming(l);
    }
    if (l->upcoming_count == 0) {
        return false;
    }
    l->digest = l->upcoming[l->upcoming_next++];
    l->version = (struct version){0}; /* no version is all zeros */
    return true;
}

static void add_row(struct lost_listing *l, const struct ref_row *ref) {
    struct lost_row *row = &l->page.rows[l->page.count++];
    *row = (struct lost_row){.at.digest = ref->digest, .size = ref->size, .part = ref->name.part};
    memcpy(row->at.version, ref->version.bytes, sizeof(row->at.version));
    (void)name_text(&ref->name, row->name);
}

static void read_references(struct lost_listing *l);

/* Adds the references of the current chunk, and updates `more`: whether it may have further ones. ERR_NOT_FOUND at the
 * end of the result. */
static int add_rows(struct lost_listing *l, const uint8_t *result, size_t size, bool *more) {
    struct page_reader page;
    TRY(page_open(result, size, &page));
    if (!chunks_is_lost(l->chunks, &l->digest)) {
        return 0;
    }
    while (l->page.count < LOST_ROWS_MAX) {
        struct ref_row ref;
        TRY(page_ref_next(&page, &ref));
        if (!digest_equal(&ref.digest, &l->digest)) {
            *more = false;
            break;
        }
        if (!version_equal(&ref.version, &VERSION_KEPT)) { /* No file has that version. */
            add_row(l, &ref);
        }
        l->version = ref.version;
        *more = page.more;
    }
    return 0;
}

static void references_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                            size_t size) {
    struct lost_listing *l = ctx;
    bool more = false;
    (void)config;
    if (status == 0) {
        status = add_rows(l, result, size, &more);
    }
    if (status != 0 && status != ERR_NOT_FOUND) {
        listing_end(l, status);
        return;
    }
    if (l->page.count == LOST_ROWS_MAX) {
        listing_end(l, 0);
        return;
    }
    if (!more) {
        more = next_chunk(l);
    }
    if (more) {
        read_references(l);
    } else {
        listing_end(l, 0);
    }
}

static void read_references(struct lost_listing *l) {
    const struct query q = {.kind = QUERY_REFS,
                            .limit = chunks_page_rows(l->chunks, REPAIR_REFS),
                            .u.refs = {.after_digest = l->digest, .after_version = l->version}};
    groups_query_local(l->chunks->params.groups, chunks_group_of(l->chunks, &l->digest), &q, references_read, l);
}

int chunks_list_lost(struct chunks *c, const struct lost_cursor *after, chunks_lost_cb *cb, void *ctx) {
    struct lost_listing *l = calloc(1, sizeof(*l));
    if (!l) {
        return ERR_NOMEM;
    }
    l->chunks = c;
    l->digest = after->digest;
    memcpy(l->version.bytes, after->version, sizeof(l->version.bytes));
    l->cb = cb;
    l->ctx = ctx;
    TAILQ_INSERT_TAIL(&c->lost_listings, l, link);
    read_references(l);
    return 0;
}

void lost_list_release(struct chunks *c) {
    while (!TAILQ_EMPTY(&c->lost_listings)) {
        listing_free(TAILQ_FIRST(&c->lost_listings));
    }
}
