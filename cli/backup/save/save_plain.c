/* A page is a range of listed names in one bucket. It is listed again, now with the content of its small files, and
 * supplies those that still have the listed version. Any other outcome, including an error, is left to the fallback. */
#include "cli/backup/save/save_plain.h"

#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/plain_file.h"
#include "cli/backup/format/selection.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define PAGE_NAMES_MAX 1000
#define PAGE_CONTENT_MAX ((uint64_t)448 * 1024) /* about as much as one response holds */
#define WANTED_MIN 32                           /* a page costs a query for each of the bucket's partitions */
#define WANTED_SHARE 4 /* at least 1/N of a page's names are new, so that the cost follows the changes (I19) */

/* A page begins with its first wanted name. */
struct name_page {
    char bucket[FULL_NAME_SIZE];                /* with a slash */
    struct listed_name *wanted[PAGE_NAMES_MAX]; /* NULL once it is saved */
    size_t wanted_count;
    uint32_t names, names_to_last_wanted;
    uint64_t content_bytes;
    struct shoal_op *listing; /* NULL: it is not read */
};

struct plain_saver {
    const struct save_context *context;
    save_fallback *fallback;
    void *ctx;
    bool reads_pages, has_ended;
    int status;
    struct name_page filling, requested;
};

static void fall_back(struct plain_saver *s, struct listed_name *listed) {
    if (s->has_ended) {
        listed_name_free(listed);
        return;
    }
    s->has_ended = !s->fallback(s->ctx, listed);
}

static bool is_listed_version(const struct listed_name *listed, const struct shoal_version *id) {
    return memcmp(&listed->versions[0].version, id, sizeof(*id)) == 0;
}

/* ---- pages ------------------------------------------------------------------------------------------------------ */

static int save_file(const struct save_context *context, const struct shoal_file *file) {
    const size_t size = (size_t)file->raw_size;
    struct digest block;
    if (size > 0) {
        TRY(block_store(context->save->archive, file->raw_content, size, &block));
    }

    char *key = catalog_key("file", file->name, NULL);
    char *value = plain_file_encode(file, size > 0 ? &block : NULL);
    /* A file that is smaller than its line in the journal costs less to read again. */
    if (size > strlen(value)) {
        context->journal(context->ctx, key, value);
    }
    catalog_set(context->out, key, value);
    *context->read_bytes += size;
    progress_add(context->progress, size);
    progress_finish(context->progress, (struct progress_amount){1, size});
    return CLI_DONE;
}

static bool supplies(const struct shoal_file *file, const struct listed_name *listed) {
    return file->raw_content && strcmp(file->name, listed->name) == 0 && is_listed_version(listed, &file->version) &&
           plain_file_accepts(file);
}

static int save_supplied(struct plain_saver *s, struct name_page *page) {
    const struct shoal_file *file = NULL;
    uint32_t reads_left = page->names_to_last_wanted; /* the range may have gained any number of names */
    for (size_t i = 1; i < page->wanted_count; i++) {
        while (!file || shoal_compare_names(file->name, page->wanted[i]->name) < 0) {
            if (reads_left == 0) {
                return CLI_DONE;
            }
            reads_left--;
            if (shoal_file_next(page->listing, &file) != 0) {
                return CLI_DONE;
            }
        }
        if (supplies(file, page->wanted[i])) {
            TRY(save_file(s->context, file));
            listed_name_free(page->wanted[i]);
            page->wanted[i] = NULL;
        }
    }
    return CLI_DONE;
}

static int compare_names(const void *a, const void *b) {
    const struct listed_name *const *left = a, *const *right = b;
    return shoal_compare_names((*left)->name, (*right)->name);
}

/* Lists the page's range with content. A listing can only begin after a name, so the first wanted name is left to the
 * fallback. */
static void request_page(struct shoal *shoal, struct name_page *page) {
    char first[FULL_NAME_SIZE];
    /* The names are in the catalogue's order, which JSON quotes and escapes make differ from the swarm's. */
    qsort((void *)page->wanted, page->wanted_count, sizeof(struct listed_name *), compare_names);
    const char *after = selection_full_name(page->wanted[0]->name, first) + strlen(page->bucket);
    page->listing = shoal_list(shoal, page->bucket,
                               SHOAL_OPTIONS(shoal_list_options, .after = after,
                                             .page_size = page->names_to_last_wanted, .raw_contents = true));
}

/* Saves the wanted files or passes them on, and leaves the page empty. */
static void finish_page(struct plain_saver *s, struct name_page *page) {
    if (page->listing && !s->has_ended) {
        s->status = save_supplied(s, page);
        s->has_ended = s->status != CLI_DONE;
    }
    shoal_op_free(page->listing);
    for (size_t i = 0; i < page->wanted_count; i++) {
        if (page->wanted[i]) {
            fall_back(s, page->wanted[i]);
        }
    }
    page->listing = NULL;
    page->wanted_count = 0;
}

/* Requests the new page before it saves the previous one, so that the nodes and this process work at the same time. */
static void turn_page(struct plain_saver *s) {
    struct name_page *page = &s->filling;
    const bool pays =
        page->wanted_count >= WANTED_MIN && page->wanted_count * WANTED_SHARE >= page->names_to_last_wanted;
    if (pays && !s->has_ended) {
        request_page(s->context->save->shoal, page);
    }
    finish_page(s, &s->requested);
    s->requested = *page;
    *page = (struct name_page){0};
}

static bool is_small(const struct listed_name *listed) {
    return listed->versions[0].size <= SHOAL_LISTED_CONTENT_MAX;
}

/* Counts a name in the page, after turning that if it cannot take the name. */
static void extend_page(struct plain_saver *s, const struct listed_name *listed) {
    char bucket[FULL_NAME_SIZE];
    bucket[strcspn(selection_full_name(listed->name, bucket), "/") + 1] = '\0';
    const bool is_full = s->filling.names == PAGE_NAMES_MAX || s->filling.content_bytes >= PAGE_CONTENT_MAX;
    if (is_full || strcmp(bucket, s->filling.bucket) != 0) {
        turn_page(s);
    }
    if (s->filling.wanted_count == 0) {
        memcpy(s->filling.bucket, bucket, strlen(bucket) + 1);
        s->filling.names = 0;
        s->filling.content_bytes = 0;
    }

    s->filling.names++;
    if (is_small(listed)) {
        s->filling.content_bytes += listed->versions[0].size;
    }
}

/* ---- one name --------------------------------------------------------------------------------------------------- */

/* Whether `value`, which may be NULL, is a plain file with the listed version, and its blocks exist. */
static bool has_version(const struct save_context *context, const char *value, const struct listed_name *listed) {
    struct saved_version saved;
    if (!value) {
        return false;
    }
    json_t *blocks = plain_file_decode(value, &saved);
    const bool has = blocks && is_listed_version(listed, &saved.id) &&
                     blocks_are_stored(context->save->archive, blocks, saved.size, false);
    json_decref(blocks);
    return has;
}

static bool take_previous(const struct save_context *context, const char *key, const struct listed_name *listed) {
    if (context->save->full) {
        return false;
    }
    char *value = catalog_get(context->save->previous, key);
    if (!has_version(context, value, listed)) {
        free(value);
        return false;
    }
    catalog_set(context->out, catalog_key("file", listed->name, NULL), value);
    progress_finish(context->progress, (struct progress_amount){1, listed->versions[0].size});
    return true;
}

/* Takes `listed`, and drops it if it is saved already, adds it to the page, or passes it to the fallback. A file with
 * an entry from an earlier pass or from an interrupted run never joins a page. */
static void route_name(struct plain_saver *s, const char *key, struct listed_name *listed) {
    const bool may_be_plain = listed->exists && listed->count == 1 && listed->versions[0].revision == 0;
    if (!may_be_plain) {
        fall_back(s, listed);
        return;
    }
    char *earlier = catalog_get(s->context->out, key);
    char *resumed = catalog_get(s->context->resumed, key);
    bool is_saved;
    if (earlier) {
        is_saved = plain_file_has_version(earlier, &listed->versions[0].version);
    } else {
        is_saved = take_previous(s->context, key, listed);
    }

    if (is_saved) {
        listed_name_free(listed);
    } else if (!earlier && !resumed && is_small(listed) && s->reads_pages) {
        CHECK(s->filling.wanted_count < s->filling.names);
        s->filling.wanted[s->filling.wanted_count++] = listed;
        s->filling.names_to_last_wanted = s->filling.names;
    } else {
        fall_back(s, listed);
    }
    free(earlier);
    free(resumed);
}

static void route_names(struct plain_saver *s, struct catalog_cursor *cursor) {
    for (const struct catalog_entry *entry; !s->has_ended && (entry = catalog_next(cursor));) {
        struct listed_name *listed = listing_decode(entry);
        extend_page(s, listed);
        route_name(s, entry->key, listed);
    }
    turn_page(s);
    finish_page(s, &s->requested);
}

int save_plain_files(const struct save_context *context, struct catalog *listing, save_fallback *fallback, void *ctx) {
    /* A bandwidth limit does not apply to listings. */
    struct plain_saver s = {
        .context = context, .fallback = fallback, .ctx = ctx, .reads_pages = context->save->args->bandwidth == 0};
    struct catalog_cursor *cursor = catalog_scan(listing, "");
    route_names(&s, cursor);
    catalog_cursor_free(cursor);
    return s.status;
}
