/* A listing. The versions that are kept for undo are a separate listing, which this merges in. */
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/stored_internal.h"
#include "cli/lib/core/link/pager_internal.h"
#include "node/base/file_digest.h"
#include "node/wire/name.h"
#include "crypto/minmax.h"

#define DEFAULT_BUCKET "default/"
#define ID_SIZE sizeof(((struct client_entry *)0)->version)
#define REPORTED_BYTES_MAX ((size_t)16 << 20) /* a million versions of one key */

struct name_stream {
    struct client_pager pager;
    char last[CLIENT_NAME_MAX]; /* the cursor */
    struct client_entry entry;
    int state; /* 0: `entry` is its next one; CLIENT_PENDING: it has yet to be read; CLIENT_DONE */
};

/* How far a listing has got within the versions of one key. */
struct version_position {
    char key[NAME_KEY_MAX];
    size_t key_size;
    uint64_t modified_ms;  /* of the oldest version that was reported; 0: unknown */
    uint8_t next[ID_SIZE]; /* the first version that an earlier listing did not report; zeros: unknown */
    struct buf reported;   /* the ids that this listing has reported */
    bool restarted;        /* the node is listing the key again from its latest version */
};

struct client_list {
    struct client_op op;
    char prefix[CLIENT_NAME_MAX];
    char delimiter[LISTING_DELIMITER_MAX];
    bool old_versions; /* are merged in */
    struct name_stream current, old;
    struct version_position position;
};

/* Keys of the default bucket are written with it only if they contain a slash. */
static struct client_text key_of(struct client_text name) {
    size_t size = sizeof(DEFAULT_BUCKET) - 1;
    if (name.size >= size && memcmp(name.bytes, DEFAULT_BUCKET, size) == 0) {
        return (struct client_text){.bytes = name.bytes + size, .size = name.size - size};
    }
    return name;
}

int client_name_order(struct client_text a, struct client_text b) {
    struct client_text x = key_of(a);
    struct client_text y = key_of(b);
    return name_key_order(x.bytes, x.size, y.bytes, y.size);
}

/* ---- one stream ------------------------------------------------------------------------------------------------- */

static void stream_init(struct name_stream *stream, struct client_list *l, const struct client_message *request) {
    stream->state = CLIENT_PENDING;
    stream->pager = (struct client_pager){.owner = &l->op, .verb = "ls", .request = *request};
    stream->pager.request.u.ls.after.bytes = stream->last;
    if (request->u.ls.after.size > 0) {
        memcpy(stream->last, request->u.ls.after.bytes, request->u.ls.after.size);
    }
}

static struct client_text without_bucket(struct client_text name) {
    if (name.size == 0) {
        return name;
    }
    const char *slash = memchr(name.bytes, '/', name.size);
    if (slash) {
        return (struct client_text){slash + 1, name.size - (size_t)(slash + 1 - name.bytes)};
    }
    return name;
}

/* Whether the new entry lies after the cursor. Without this check, a faulty node could make the listing endless. */
static bool advances(const struct name_stream *stream) {
    const struct client_message *message = &stream->pager.request;
    const struct client_text key = without_bucket(stream->entry.name);
    struct client_text after;

    if (message->kind == CLIENT_ENTRIES) {
        after = message->u.ls.after;
    } else {
        after = without_bucket(message->u.ls.after);
    }
    if (message->u.ls.scope == LISTING_PARTS) {
        return stream->entry.part > message->u.ls.after_part;
    }
    if (key.size > NAME_KEY_MAX) {
        return false;
    }

    int order;
    if (message->u.ls.past) {
        order = name_old_version_order(key.bytes, key.size, after.bytes, after.size);
    } else {
        order = name_key_order(key.bytes, key.size, after.bytes, after.size);
    }
    if (order != 0) {
        return order > 0;
    }
    const bool has_versions = message->u.ls.past || message->u.ls.scope != LISTING_FILES;
    return has_versions &&
           memcmp(stream->entry.version, message->u.ls.after_version, sizeof(stream->entry.version)) != 0;
}

static void move_cursor(struct name_stream *stream) {
    struct client_message *message = &stream->pager.request;
    struct client_text after;
    if (message->kind == CLIENT_ENTRIES) {
        after = without_bucket(stream->entry.name);
    } else {
        after = stream->entry.name;
    }
    if (message->u.ls.scope == LISTING_PARTS) {
        message->u.ls.after_part = stream->entry.part;
        return;
    }

    memcpy(stream->last, after.bytes, after.size);
    message->u.ls.after.size = after.size;
    memcpy(message->u.ls.after_version, stream->entry.version, sizeof(stream->entry.version));
}

static void stream_fill(struct name_stream *stream) {
    if (stream->state != CLIENT_PENDING) {
        return;
    }
    stream->entry = (struct client_entry){0};
    stream->state = client_pager_next(&stream->pager, &stream->entry);
    if (stream->state == 0 && !advances(stream)) {
        client_op_fail_protocol(stream->pager.owner);
    } else if (stream->state == 0) {
        move_cursor(stream);
    }
}

/* ---- versions --------------------------------------------------------------------------------------------------- */

static void enter_key(struct version_position *position, struct client_text key) {
    if (key.size > 0) {
        memcpy(position->key, key.bytes, key.size);
    }
    position->key_size = key.size;
    position->modified_ms = 0;
    buf_clear(&position->reported);
}

/* Whether this version was reported before. Versions are listed newest first, so one that is older than the position is
 * new. Their ids decide between those of the same millisecond. */
static bool is_passed(const struct version_position *position, const struct client_entry *entry) {
    static const uint8_t none[ID_SIZE];
    if (position->modified_ms == 0 || entry->modified_ms < position->modified_ms) {
        return false;
    }
    if (memcmp(entry->version, position->next, ID_SIZE) == 0) {
        return false;
    }
    const bool awaits_next = memcmp(position->next, none, ID_SIZE) != 0;
    if (position->restarted && (entry->modified_ms > position->modified_ms || awaits_next)) {
        return true;
    }

    for (size_t at = 0; at < position->reported.size; at += ID_SIZE) {
        if (memcmp(entry->version, position->reported.bytes + at, ID_SIZE) == 0) {
            return true;
        }
    }
    return false;
}

/* A node cannot locate a version that was removed, so a page that follows one repeats its key from the start. A caller
 * that keeps the first few versions and removes the others would then remove them all. Returns false for a repetition.
 */
static bool move_position(struct client_list *l, const struct client_entry *entry) {
    struct version_position *position = &l->position;
    const bool as_object = l->current.pager.request.u.ls.scope == LISTING_VERSIONS;
    const struct client_text key = without_bucket(entry->name);
    if (!as_object && !l->old_versions) {
        return true;
    }
    if (key.size != position->key_size || memcmp(key.bytes, position->key, key.size) != 0) {
        enter_key(position, key);
    }
    position->restarted = position->restarted || (as_object && entry->kind == ENTRY_CURRENT);
    if (is_passed(position, entry)) {
        return false;
    }

    position->restarted = false;
    if (position->modified_ms == 0 || entry->modified_ms < position->modified_ms) {
        position->modified_ms = entry->modified_ms;
    }
    memset(position->next, 0, ID_SIZE);
    buf_append(&position->reported, entry->version, ID_SIZE);
    return true;
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

/* Returns the entry's inline content, or NULL if it is absent or corrupt. Corruption does not fail the listing, because
 * a get of that file reports it. */
static const void *verified_content(const struct client_entry *entry) {
    struct digest digest;
    if (!entry->has_content || entry->content_size != entry->size) {
        return NULL;
    }
    const uint8_t *content = entry->content_size > 0 ? entry->content : (const uint8_t *)"";
    file_digest_inline(content, entry->content_size, &digest);
    if (memcmp(digest.bytes, entry->digest, sizeof(entry->digest)) != 0) {
        return NULL;
    }
    return content;
}

int stored_list_next(struct client_op *op, struct client_listed *out) {
    struct client_list *l = (struct client_list *)op;
    struct name_stream *current = &l->current;
    struct name_stream *old = &l->old;

    while (op->status == CLIENT_PENDING) {
        stream_fill(current);
        stream_fill(old);
        if (op->status != CLIENT_PENDING) {
            break;
        }
        if (current->state == CLIENT_PENDING || old->state == CLIENT_PENDING) {
            break;
        }
        if (current->state == CLIENT_DONE && old->state == CLIENT_DONE) {
            client_op_finish(op);
            break;
        }

        /* The streams are merged by name. A current version precedes the old ones of its name. */
        bool is_old =
            current->state != 0 || (old->state == 0 && client_name_order(old->entry.name, current->entry.name) < 0);
        struct name_stream *stream = is_old ? old : current;
        stream->state = CLIENT_PENDING;
        *out = (struct client_listed){.entry = stream->entry,
                                      .is_folder = stream->entry.kind == ENTRY_FOLDER,
                                      .is_old = is_old || stream->entry.kind == ENTRY_OLD};
        if (stream->pager.request.u.ls.contents) {
            out->content = verified_content(&stream->entry);
        }

        if (move_position(l, &out->entry)) {
            return 0;
        }
    }
    return client_op_stream_status(op);
}

static void list_step(struct client_op *op) {
    struct client_list *l = (struct client_list *)op;
    client_pager_step(&l->current.pager);
    if (l->old_versions && op->status == CLIENT_PENDING) {
        client_pager_step(&l->old.pager);
    }
}

static void list_release(struct client_op *op) {
    buf_release(&((struct client_list *)op)->position.reported);
}

/* The cursor of LS_TIMES is a whole name. */
static struct client_text name_after(const struct client_list_params *params, char out[NAME_TEXT_MAX + 1]) {
    const size_t size = params->prefix.size - without_bucket(params->prefix).size;
    struct client_text bucket;
    if (size > 0) {
        bucket = (struct client_text){params->prefix.bytes, size};
    } else {
        bucket = client_text_of(DEFAULT_BUCKET);
    }
    const size_t bucket_size = MIN(bucket.size, NAME_BUCKET_MAX + 1);
    const size_t key_size = MIN(params->after.size, NAME_KEY_MAX);
    memcpy(out, bucket.bytes, bucket_size);
    memcpy(out + bucket_size, params->after.bytes, key_size);
    return (struct client_text){out, bucket_size + key_size};
}

static void begin_with_undo(struct client_list *l, const struct client_list_params *params, uint32_t limit) {
    const struct client_text prefix = {l->prefix, params->prefix.size};
    const struct client_message current = {
        .kind = CLIENT_ENTRIES,
        .u.ls = {
            .prefix = prefix, .after = {params->after.bytes, MIN(params->after.size, NAME_KEY_MAX)}, .limit = limit}};
    struct client_message old = {.kind = CLIENT_LS_TIMES,
                                 .u.ls = {.prefix = prefix, .limit = MIN(limit, CLIENT_LIST_MAX), .past = true}};
    char after[NAME_TEXT_MAX + 1];
    if (params->after.size > 0) {
        old.u.ls.after = name_after(params, after);
    }
    l->old_versions = true;
    stream_init(&l->current, l, &current);
    stream_init(&l->old, l, &old);
}

/* No key is longer than NAME_KEY_MAX, so the same keys sort after a longer `after` as after its start. */
static void begin_entries(struct client_list *l, const struct client_list_params *params, uint32_t limit) {
    const bool is_cut = params->after.size > NAME_KEY_MAX;
    struct client_message request = {.kind = CLIENT_ENTRIES,
                                     .u.ls = {.scope = params->scope,
                                              .prefix = {l->prefix, params->prefix.size},
                                              .delimiter = {l->delimiter, params->delimiter.size},
                                              .after = {params->after.bytes, MIN(params->after.size, NAME_KEY_MAX)},
                                              .after_part = params->after_part,
                                              .contents = params->contents,
                                              .limit = limit}};

    if (params->delimiter.size > sizeof(l->delimiter)) {
        request.u.ls.delimiter.size = 0; /* no key contains it */
    } else if (params->delimiter.size > 0) {
        memcpy(l->delimiter, params->delimiter.bytes, params->delimiter.size);
    }
    if (!is_cut) {
        memcpy(request.u.ls.after_version, params->after_version, sizeof(params->after_version));
        enter_key(&l->position, request.u.ls.after);
        l->position.modified_ms = params->after_ms;
        memcpy(l->position.next, params->next_version, ID_SIZE);
    }

    stream_init(&l->current, l, &request);
    l->old.state = CLIENT_DONE;
}

struct client_op *stored_list(struct client *client, struct client_op *parent,
                              const struct client_list_params *params) {
    static const struct client_op_type type = {.step = list_step, .release = list_release};
    struct client_list *l = client_op_new(client, parent, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }

    buf_init(&l->position.reported, REPORTED_BYTES_MAX);
    if (params->prefix.size > CLIENT_NAME_MAX) {
        client_op_fail(&l->op, ERR_TOO_LARGE, "ls: the prefix is longer than any name (%d bytes)", CLIENT_NAME_MAX);
        return &l->op;
    }
    if (params->old_versions && params->delimiter.size > 0) {
        client_op_fail(&l->op, ERR_INVALID, "ls: old versions cannot be listed with folders");
        return &l->op;
    }

    uint32_t limit = LISTING_PAGE_MAX;
    if (params->page_size > 0) {
        limit = MIN(limit, params->page_size);
    }
    memcpy(l->prefix, params->prefix.bytes, params->prefix.size);
    if (params->old_versions) {
        begin_with_undo(l, params, limit);
    } else {
        begin_entries(l, params, limit);
    }
    return &l->op;
}
