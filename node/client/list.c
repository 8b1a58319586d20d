/* A listing of names. The node returns current and old versions in separate listings, which this merges. */
#include <string.h>

#include "crypto/errors.h"
#include "node/client/files.h"
#include "node/client/pager_internal.h"
#include "node/wire/name.h"

#define DEFAULT_BUCKET "default/"
#define LAST_CHARACTERS "\xf4\x8f\xbf\xbf\xf4\x8f\xbf\xbf" /* of UTF-8; names rarely sort after them */

struct name_stream {
    struct client_pager pager;
    char last[CLIENT_NAME_MAX]; /* the cursor */
    uint32_t same_name;         /* consecutive versions of that name */
    struct client_entry entry;
    int state; /* 0: `entry` is its next one; CLIENT_PENDING: it has yet to be read; CLIENT_DONE */
};

struct client_list {
    struct client_op op;
    char prefix[CLIENT_NAME_MAX];
    bool folders, old_versions;
    struct name_stream current, old;
    char folder[CLIENT_NAME_MAX]; /* the last one that was reported */
    size_t folder_size;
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
    struct client_text x = key_of(a), y = key_of(b);
    return name_key_order(x.bytes, x.size, y.bytes, y.size);
}

/* ---- one stream ------------------------------------------------------------------------------------------------- */

static void stream_init(struct name_stream *s, struct client_list *l, const struct client_list_params *p, bool old) {
    s->state = CLIENT_PENDING;
    s->pager = (struct client_pager){.owner = &l->op, .verb = "ls"};
    s->pager.request = (struct client_message){.kind = old && p->end_times ? CLIENT_LS_TIMES : CLIENT_LS,
                                               .u.ls = {.prefix = {l->prefix, p->prefix.size},
                                                        .after = {s->last, p->after.size},
                                                        .limit = p->page_size ? p->page_size : CLIENT_LIST_MAX,
                                                        .past = old}};
    if (p->after.size > 0) {
        memcpy(s->last, p->after.bytes, p->after.size);
    }
}

/* The order of old versions depends on the length and the digest of the key alone. */
static struct client_text without_bucket(struct client_text name) {
    const char *slash = name.size > 0 ? memchr(name.bytes, '/', name.size) : NULL;
    return slash ? (struct client_text){slash + 1, name.size - (size_t)(slash + 1 - name.bytes)} : name;
}

/* A node that broke the order could make the listing endless. */
static bool advances(struct name_stream *s) {
    struct client_text name = s->entry.name, after = s->pager.request.u.ls.after;
    if (!s->pager.request.u.ls.past) {
        return after.size == 0 || client_name_order(name, after) > 0;
    }
    bool same = name.size == after.size && memcmp(name.bytes, after.bytes, name.size) == 0;
    s->same_name = same ? s->same_name + 1 : 0;
    struct client_text x = without_bucket(name), y = without_bucket(after);
    return same ? s->same_name <= 2 * BUCKET_VERSIONS_MAX
                : after.size == 0 || name_past_order(x.bytes, x.size, y.bytes, y.size) > 0;
}

static void stream_fill(struct name_stream *s) {
    if (s->state != CLIENT_PENDING) {
        return;
    }
    s->entry = (struct client_entry){0};
    s->state = client_pager_next(&s->pager, &s->entry);
    if (s->state == 0 && !advances(s)) {
        client_op_fail_protocol(s->pager.owner);
    } else if (s->state == 0) {
        memcpy(s->last, s->entry.name.bytes, s->entry.name.size);
        s->pager.request.u.ls.after.size = s->entry.name.size;
        memcpy(s->pager.request.u.ls.after_version, s->entry.version, sizeof(s->entry.version));
    }
}

/* ---- folders ---------------------------------------------------------------------------------------------------- */

/* The size of the name's first folder below the prefix, or 0. */
static size_t folder_size(const struct client_list *l, struct client_text name) {
    size_t size = key_of(l->current.pager.request.u.ls.prefix).size;
    struct client_text key = key_of(name);
    const char *slash = key.size > size ? memchr(key.bytes + size, '/', key.size - size) : NULL;
    return slash ? (size_t)(slash + 1 - name.bytes) : 0;
}

/* A page that ends inside a folder need not be followed by the rest of that folder. */
static void skip_folder(struct name_stream *s, size_t size) {
    size_t more = sizeof(LAST_CHARACTERS) - 1;
    if (s->pager.page.left == 0 && size + more <= NAME_KEY_MAX) {
        memcpy(s->last + size, LAST_CHARACTERS, more);
        s->pager.request.u.ls.after.size = size + more;
    }
}

/* Replaces the entry with its folder. Returns false if that folder has been reported. */
static bool fold(struct client_list *l, struct client_listed *e) {
    size_t size = folder_size(l, e->entry.name);
    bool repeats = size > 0 && size == l->folder_size && memcmp(e->entry.name.bytes, l->folder, size) == 0;
    l->folder_size = size;
    if (size > 0) {
        memcpy(l->folder, e->entry.name.bytes, size);
        skip_folder(&l->current, size);
        *e = (struct client_listed){.entry.name = {l->folder, size}, .is_folder = true};
    }
    return !repeats;
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

int client_list_next(struct client_op *op, struct client_listed *out) {
    struct client_list *l = (struct client_list *)op;
    struct name_stream *current = &l->current, *old = &l->old;
    while (op->status == CLIENT_PENDING) {
        stream_fill(current);
        stream_fill(old);
        if (op->status != CLIENT_PENDING || current->state == CLIENT_PENDING || old->state == CLIENT_PENDING) {
            break;
        }
        if (current->state == CLIENT_DONE && old->state == CLIENT_DONE) {
            client_op_finish(op);
            break;
        }
        bool is_old =
            current->state != 0 || (old->state == 0 && client_name_order(old->entry.name, current->entry.name) < 0);
        struct name_stream *s = is_old ? old : current;
        s->state = CLIENT_PENDING;
        *out = (struct client_listed){.entry = s->entry, .is_old = is_old};
        if (!l->folders || fold(l, out)) {
            return 0;
        }
    }
    return op->status == 0 ? CLIENT_DONE : op->status;
}

static void list_step(struct client_op *op) {
    struct client_list *l = (struct client_list *)op;
    client_pager_step(&l->current.pager);
    if (l->old_versions && op->status == CLIENT_PENDING) {
        client_pager_step(&l->old.pager);
    }
}

struct client_op *client_list(struct client *c, struct client_op *parent, const struct client_list_params *params) {
    static const struct client_op_type type = {.step = list_step};
    struct client_list *l = client_op_new(c, parent, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }
    if (params->prefix.size > CLIENT_NAME_MAX || params->after.size > CLIENT_NAME_MAX) {
        client_op_fail(&l->op, ERR_TOO_LARGE, "ls: the prefix is longer than any name (%d bytes)", CLIENT_NAME_MAX);
    } else if ((params->folders && params->old_versions) || params->page_size > CLIENT_LIST_MAX) {
        client_op_fail(&l->op, ERR_INVALID, "ls: folders and old versions cannot be listed together");
    } else {
        memcpy(l->prefix, params->prefix.bytes, params->prefix.size);
        l->folders = params->folders;
        l->old_versions = params->old_versions;
        stream_init(&l->current, l, params, false);
        stream_init(&l->old, l, params, true);
        l->old.state = params->old_versions ? CLIENT_PENDING : CLIENT_DONE;
    }
    return &l->op;
}
