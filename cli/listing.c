#include "cli/listing.h"

#include <string.h>

#include "crypto/errors.h"
#include "node/wire/name.h"

#define LAST_CHARACTERS "\xf4\x8f\xbf\xbf\xf4\x8f\xbf\xbf" /* of UTF-8: hardly a name in a folder is behind them */

/* Within a bucket names are ordered by key; keys of bucket default are written with it only when they hold a slash. */
static struct client_text key_of(struct client_text name) {
    static const char bucket[] = "default/";
    size_t size = sizeof(bucket) - 1;
    if (name.size >= size && memcmp(name.bytes, bucket, size) == 0) {
        return (struct client_text){.bytes = name.bytes + size, .size = name.size - size};
    }
    return name;
}

int listing_compare(struct client_text a, struct client_text b) {
    struct client_text x = key_of(a), y = key_of(b);
    return name_key_order(x.bytes, x.size, y.bytes, y.size);
}

size_t listing_folder(const char *prefix, struct client_text name) {
    size_t size = key_of(client_text_of(prefix)).size;
    struct client_text key = key_of(name);
    const char *slash = key.size > size ? memchr(key.bytes + size, '/', key.size - size) : NULL;
    return slash ? (size_t)(slash + 1 - name.bytes) : 0;
}

/* ---- one after the other ----------------------------------------------------------------------------------------- */

void listing_begin(struct name_listing *l, struct local *local, const char *prefix, bool past) {
    *l = (struct name_listing){.local = local, .request = {.kind = CLIENT_LS}, .more = true};
    l->request.u.ls.prefix = client_text_of(prefix);
    l->request.u.ls.after = (struct client_text){.bytes = l->last, .size = 0};
    l->request.u.ls.limit = CLIENT_LIST_MAX;
    l->request.u.ls.past = past;
}

static int next_page(struct name_listing *l) {
    struct client_message answer;
    int rc = local_send(l->local, &l->request);
    rc = rc < 0 ? rc : local_expect(l->local, client_answer(l->request.kind), &answer, &l->page);
    if (rc == 0) {
        l->asked = true;
        l->more = answer.u.list.more;
        rc = l->more && l->page.left == 0 ? local_broken(l->local) : 0;
    }
    return rc;
}

/* They come in order: a node that breaks it could keep us here for ever. */
static bool advances(struct name_listing *l, struct client_text name) {
    const struct client_text *after = &l->request.u.ls.after;
    if (name.size > sizeof(l->last)) {
        return false;
    }
    if (!l->request.u.ls.past) {
        return after->size == 0 || listing_compare(name, *after) > 0;
    }
    bool same = name.size == after->size && memcmp(name.bytes, after->bytes, name.size) == 0;
    l->same_name = same ? l->same_name + 1 : 0;
    struct client_text x = key_of(name), y = key_of(*after);
    return same ? l->same_name <= 2 * BUCKET_VERSIONS_MAX
                : after->size == 0 || name_past_order(x.bytes, x.size, y.bytes, y.size) > 0;
}

int listing_next(struct name_listing *l, struct client_entry *out) {
    int rc = ERR_NOT_FOUND;
    if (l->asked) {
        rc = rows_next(&l->page, out);
    }
    while (rc == ERR_NOT_FOUND && l->more) {
        rc = next_page(l);
        rc = rc ? rc : rows_next(&l->page, out);
    }
    if (rc == ERR_PROTOCOL || (rc == 0 && !advances(l, out->name))) {
        return local_broken(l->local);
    }
    if (rc == 0) {
        memcpy(l->last, out->name.bytes, out->name.size);
        l->request.u.ls.after = (struct client_text){.bytes = l->last, .size = out->name.size};
        memcpy(l->request.u.ls.after_version, out->version, sizeof(out->version));
    }
    return rc;
}

/* ---- all of them, or folders in their place ---------------------------------------------------------------------- */

/* A page that ends within a folder need not be followed by the rest of it. */
static void skip_folder(struct name_listing *l, const char *folder, size_t size) {
    size_t more = sizeof(LAST_CHARACTERS) - 1;
    if (l->page.left == 0 && size + more <= NAME_KEY_MAX) {
        memcpy(l->last, folder, size);
        memcpy(l->last + size, LAST_CHARACTERS, more);
        l->request.u.ls.after.size = size + more;
    }
}

int listing_run(struct local *local, const struct listing_params *what) {
    struct name_listing l;
    struct client_entry e = {0};
    char folder[CLIENT_NAME_MAX];
    size_t known = 0; /* size of the folder that the last name was in */
    int rc;
    listing_begin(&l, local, what->prefix, false);
    while ((rc = listing_next(&l, &e)) == 0) {
        size_t size = what->folders ? listing_folder(what->prefix, e.name) : 0;
        bool again = size > 0 && size == known && memcmp(e.name.bytes, folder, size) == 0;
        known = size;
        if (size > 0) {
            memcpy(folder, e.name.bytes, size);
            skip_folder(&l, folder, size);
            e = (struct client_entry){.name = {.bytes = folder, .size = size}};
        }
        if (!again && !what->each(what->ctx, &e)) {
            return 0;
        }
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}
