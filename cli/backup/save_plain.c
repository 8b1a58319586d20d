/* A page is a range of listed names in one bucket. It is listed again, now with the content of its small files, and
 * supplies those that still have the listed version. Any other outcome, including an error, is left to the fallback. */
#include "cli/backup/save_plain.h"

#include <stdlib.h>
#include <string.h>

#include "cli/backup/plain_file.h"
#include "cli/backup/selection.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define PAGE_NAMES_MAX 1000
#define PAGE_CONTENT_MAX ((uint64_t)448 * 1024) /* about as much as one response holds */
#define WANTED_MIN 32                           /* a page costs a query for each of the bucket's partitions */
#define WANTED_SHARE 4 /* at least 1/N of a page's names are new, so that the cost follows the changes (I19) */

struct plain_saver {
    const struct save_context *context;
    save_fallback *fallback;
    void *ctx;
    bool reads_pages, has_ended;
    /* The page, which begins with its first wanted name: */
    char bucket[FULL_NAME_SIZE];                /* with a slash */
    struct listed_name *wanted[PAGE_NAMES_MAX]; /* NULL once it is saved */
    size_t wanted_count;
    uint32_t names, names_to_last_wanted;
    uint64_t content_bytes;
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
    context->journal(context->ctx, key, value);
    catalog_set(context->out, key, value);
    *context->read_bytes += size;
    progress_add(context->progress, size);
    progress_add_file(context->progress, 0);
    return CLI_DONE;
}

static bool supplies(const struct shoal_file *file, const struct listed_name *listed) {
    return file->raw_content && strcmp(file->name, listed->name) == 0 && is_listed_version(listed, &file->version) &&
           plain_file_accepts(file);
}

static int save_supplied(struct plain_saver *s, struct shoal_op *op) {
    const struct shoal_file *file = NULL;
    uint32_t reads_left = s->names_to_last_wanted; /* the range may have gained any number of names */
    for (size_t i = 1; i < s->wanted_count; i++) {
        while (!file || shoal_compare_names(file->name, s->wanted[i]->name) < 0) {
            if (reads_left == 0) {
                return CLI_DONE;
            }
            reads_left--;
            const int status = shoal_file_next(op, &file);
            if (status != 0) {
                s->reads_pages = status != ERR_VERSION && status != ERR_PROTOCOL;
                return CLI_DONE;
            }
        }
        if (supplies(file, s->wanted[i])) {
            TRY(save_file(s->context, file));
            listed_name_free(s->wanted[i]);
            s->wanted[i] = NULL;
        }
    }
    return CLI_DONE;
}

static int compare_names(const void *a, const void *b) {
    const struct listed_name *const *left = a, *const *right = b;
    return shoal_compare_names((*left)->name, (*right)->name);
}

/* Lists the page's range with content, and saves the wanted files in it. A listing can only begin after a name, so the
 * first wanted name is left to the fallback. */
static int read_page(struct plain_saver *s) {
    char first[FULL_NAME_SIZE];
    /* The names are in the catalogue's order, which JSON quotes and escapes make differ from the swarm's. */
    qsort((void *)s->wanted, s->wanted_count, sizeof(struct listed_name *), compare_names);
    const char *after = selection_full_name(s->wanted[0]->name, first) + strlen(s->bucket);
    struct shoal_op *op = shoal_list(
        s->context->save->shoal, s->bucket,
        SHOAL_OPTIONS(shoal_list_options, .after = after, .page_size = s->names_to_last_wanted, .raw_contents = true));
    const int rc = save_supplied(s, op);
    shoal_op_free(op);
    return rc;
}

static int finish_page(struct plain_saver *s) {
    const bool pays = s->wanted_count >= WANTED_MIN && s->wanted_count * WANTED_SHARE >= s->names_to_last_wanted;
    int rc = CLI_DONE;
    if (pays && !s->has_ended) {
        rc = read_page(s);
        s->has_ended = rc != CLI_DONE;
    }
    for (size_t i = 0; i < s->wanted_count; i++) {
        if (s->wanted[i]) {
            fall_back(s, s->wanted[i]);
        }
    }
    s->wanted_count = 0;
    return rc;
}

static bool is_small(const struct listed_name *listed) {
    return listed->versions[0].size <= SHOAL_LISTED_CONTENT_MAX;
}

/* Counts a name in the page, after finishing that if it cannot take the name. */
static int extend_page(struct plain_saver *s, const struct listed_name *listed) {
    char bucket[FULL_NAME_SIZE];
    bucket[strcspn(selection_full_name(listed->name, bucket), "/") + 1] = '\0';
    const bool is_full = s->names == PAGE_NAMES_MAX || s->content_bytes >= PAGE_CONTENT_MAX;
    if (is_full || strcmp(bucket, s->bucket) != 0) {
        TRY(finish_page(s));
    }
    if (s->wanted_count == 0) {
        memcpy(s->bucket, bucket, strlen(bucket) + 1);
        s->names = 0;
        s->content_bytes = 0;
    }

    s->names++;
    if (is_small(listed)) {
        s->content_bytes += listed->versions[0].size;
    }
    return CLI_DONE;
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
    progress_add_file(context->progress, 0);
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
        is_saved = has_version(s->context, earlier, listed);
    } else {
        is_saved = take_previous(s->context, key, listed);
    }

    if (is_saved) {
        listed_name_free(listed);
    } else if (!earlier && !resumed && is_small(listed) && s->reads_pages) {
        CHECK(s->wanted_count < s->names);
        s->wanted[s->wanted_count++] = listed;
        s->names_to_last_wanted = s->names;
    } else {
        fall_back(s, listed);
    }
    free(earlier);
    free(resumed);
}

static int route_names(struct plain_saver *s, struct catalog_cursor *cursor) {
    for (const struct catalog_entry *entry; !s->has_ended && (entry = catalog_next(cursor));) {
        struct listed_name *listed = listing_decode(entry);
        const int rc = extend_page(s, listed);
        if (rc != CLI_DONE) {
            listed_name_free(listed);
            return rc;
        }
        route_name(s, entry->key, listed);
    }
    return finish_page(s);
}

int save_plain_files(const struct save_context *context, struct catalog *listing, save_fallback *fallback, void *ctx) {
    /* A bandwidth limit does not apply to listings. */
    struct plain_saver s = {
        .context = context, .fallback = fallback, .ctx = ctx, .reads_pages = context->save->args->bandwidth == 0};
    struct catalog_cursor *cursor = catalog_scan(listing, "");
    const int rc = route_names(&s, cursor);
    catalog_cursor_free(cursor);
    return rc;
}
