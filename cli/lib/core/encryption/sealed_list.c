/* A listing of an encrypted bucket. Encrypted names have another order and share only whole folders, so it lists the
 * prefix's last folder to its end, and then sorts the names that match.
 *
 * An entry that fails its seal hides no other one. The listing reports the others, and then fails instead of ending. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/encryption/sealed_internal.h"
#include "crypto/errors.h"
#include "crypto/name_cipher.h"
#include "node/base/remedy.h"

#define ENTRIES_MAX ((size_t)1 << 24)

struct sealed_entry {
    struct client_listed listed; /* its name has no pointer until the listing is complete */
    size_t name_at;              /* in `names`, so it also gives the order of arrival */
};

struct sealed_list {
    struct sealed s; /* its name is the folder */
    const struct client_list_params *params;
    struct buf entries, names;
    bool complete;
    size_t reported;
    size_t forged_count;
    char forged[NAME_SHOWN_SIZE]; /* the first one */
};

static size_t entry_count(const struct sealed_list *l) {
    return l->entries.size / sizeof(struct sealed_entry);
}

static void note_forged(struct sealed_list *l, struct client_text name) {
    if (l->forged_count == 0) {
        name_show(name.bytes, name.size, l->forged);
    }
    l->forged_count++;
}

/* `after` also excludes its folder, whose name is its beginning and so sorts before it. */
static bool is_selected(const struct sealed_list *l, struct client_text name) {
    const struct client_list_params *params = l->params;
    const size_t key_at = l->s.name.key_at;
    const bool has_prefix =
        name.size >= params->prefix.size && memcmp(name.bytes, params->prefix.bytes, params->prefix.size) == 0;
    return has_prefix &&
           name_key_order(name.bytes + key_at, name.size - key_at, params->after.bytes, params->after.size) > 0;
}

/* Verifies the entry's seal, and replaces its description with the plain one. Returns false for a forgery. A folder or
 * a delete marker has no seal, and is accepted if the listing requested such entries: forging one gives a member no
 * more power than deleting files. */
static bool open_entry(const struct sealed_list *l, const char *key, struct client_listed *listed) {
    struct client_entry *stored = &listed->entry;
    const struct sealed_description description = {&stored->size, stored->digest, &stored->attributes};
    const uint8_t flags = stored->attributes.system.flags;
    struct seal seal;
    if (!listed->is_folder && !(flags & SYSTEM_MARKER)) {
        return sealed_describe(l->s.key, key, description, NULL, &seal);
    }
    stored->size = 0;
    stored->attributes = (struct attributes){.system.flags = flags};
    if (listed->is_folder) {
        return l->params->delimiter.size > 0;
    }
    return l->params->old_versions || l->params->scope != LISTING_FILES;
}

static void add_entry(struct sealed_list *l, struct client_listed listed) {
    char plain[NAME_TEXT_MAX + 1];
    const struct client_text stored = listed.entry.name;
    const size_t key_at = l->s.name.key_at;

    memcpy(plain, l->s.name.plain, key_at);
    int rc = ERR_CORRUPT;
    if (stored.size > key_at) {
        rc = name_cipher_decrypt(l->s.key, stored.bytes + key_at, stored.size - key_at, plain + key_at);
    }
    if (rc != 0 && rc != ERR_CORRUPT) {
        (void)sealed_fail_for_name(&l->s, rc);
        return;
    }
    if (rc != 0 || !cbor_is_text((const uint8_t *)plain, strlen(plain))) {
        note_forged(l, stored);
        return;
    }

    const struct client_text name = client_text_of(plain);
    if (!is_selected(l, name)) {
        return;
    }
    if (!open_entry(l, plain + key_at, &listed)) {
        note_forged(l, name);
        return;
    }

    listed.entry.name = (struct client_text){NULL, name.size};
    buf_append(&l->entries, &(const struct sealed_entry){listed, l->names.size}, sizeof(struct sealed_entry));
    buf_append(&l->names, name.bytes, name.size);
    if (l->entries.error == ERR_TOO_LARGE) {
        (void)sealed_fail(&l->s, ERR_TOO_LARGE, "there are too many names to sort in memory; list a smaller folder");
    } else if (l->entries.error || l->names.error) {
        client_op_fail_as(&l->s.op, NULL);
    }
}

static int compare_entries(const void *left, const void *right) {
    const struct sealed_entry *a = left;
    const struct sealed_entry *b = right;
    int order = client_name_order(a->listed.entry.name, b->listed.entry.name);
    if (order != 0) {
        return order;
    }
    if (a->listed.is_old != b->listed.is_old) {
        return a->listed.is_old ? 1 : -1;
    }
    return (a->name_at > b->name_at) - (a->name_at < b->name_at);
}

static void sort_entries(struct sealed_list *l) {
    struct sealed_entry *entries = (void *)l->entries.bytes;
    for (size_t i = 0; i < entry_count(l); i++) {
        entries[i].listed.entry.name.bytes = (const char *)l->names.bytes + entries[i].name_at;
    }
    if (entry_count(l) > 0) {
        qsort(entries, entry_count(l), sizeof(*entries), compare_entries);
    }
}

static void list_step(struct client_op *op) {
    struct sealed_list *l = (struct sealed_list *)op;
    struct client_listed listed;
    if (l->complete) {
        return;
    }

    while (!l->complete) {
        const int rc = stored_list_next(l->s.child, &listed);
        if (rc == 0) {
            add_entry(l, listed);
        } else if (rc < 0) {
            (void)sealed_fail_as_child(&l->s);
        }
        l->complete = rc == CLIENT_DONE || (l->params->any_one && entry_count(l) > 0);
        if (op->status != CLIENT_PENDING) {
            return;
        }
        if (rc != 0 && !l->complete) {
            return;
        }
    }
    sort_entries(l);
    client_op_notify(op);
}

int sealed_list_next(struct client_op *op, struct client_listed *out) {
    struct sealed_list *l = (struct sealed_list *)op;
    if (op->status == CLIENT_PENDING && l->complete && l->reported < entry_count(l)) {
        const struct sealed_entry *entries = (const void *)l->entries.bytes;
        *out = entries[l->reported].listed;
        l->reported++;
        return 0;
    }

    if (l->complete && l->forged_count > 0) {
        client_op_fail(op, ERR_CORRUPT, "ls %s: " SEALED_FORGED " (%zu in this listing); %s", l->forged,
                       l->forged_count, remedy_template(REMEDY_REPLACE_FORGED));
    } else if (l->complete) {
        client_op_finish(op);
    }
    return client_op_stream_status(op);
}

static void list_release(struct client_op *op) {
    buf_release(&((struct sealed_list *)op)->entries);
    buf_release(&((struct sealed_list *)op)->names);
}

/* Returns NULL if the listing works in an encrypted bucket. */
static const char *refusal_of(const struct client_list_params *params) {
    static const uint8_t no_version[sizeof(params->after_version)];
    if (params->scope == LISTING_UPLOADS || params->scope == LISTING_PARTS) {
        return SEALED_NO_UPLOADS;
    }
    if (params->delimiter.size > 1 || (params->delimiter.size == 1 && params->delimiter.bytes[0] != '/')) {
        return "an encrypted bucket can be listed only with the delimiter '/'";
    }
    if (memcmp(params->after_version, no_version, sizeof(no_version)) != 0) {
        return "a listing of an encrypted bucket can begin after a key, but not after a version";
    }
    return NULL;
}

struct client_op *sealed_list(struct client_op *gate, const struct bucket_key *key,
                              const struct client_list_params *params) {
    static const struct client_op_type type = {.step = list_step, .release = list_release};
    const char *prefix = params->prefix.bytes;
    const char *slash = memrchr(prefix, '/', params->prefix.size);
    struct sealed_list *l = client_op_new(gate->client, gate, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }

    l->s.key = key;
    l->s.verb = "ls";
    l->params = params;
    buf_init(&l->entries, ENTRIES_MAX * sizeof(struct sealed_entry));
    buf_init(&l->names, ENTRIES_MAX * NAME_TEXT_MAX);
    if (!sealed_set_name(&l->s, (struct client_text){prefix, (size_t)(slash + 1 - prefix)}, &l->s.name)) {
        return &l->s.op;
    }

    const struct client_list_params stored = {.scope = params->scope,
                                              .prefix = client_text_of(l->s.name.stored),
                                              .delimiter = params->delimiter,
                                              .page_size = params->any_one ? params->page_size : 0,
                                              .old_versions = params->old_versions};
    if (refusal_of(params)) {
        (void)sealed_fail(&l->s, ERR_ENCRYPTED, refusal_of(params));
    } else {
        (void)sealed_set_child(&l->s, stored_list(gate->client, &l->s.op, &stored));
    }
    return &l->s.op;
}
