#include "cli/versions.h"

#include "crypto/errors.h"
#include "node/base/buf.h"

/* One of the two listings, over a connection of its own: so an entry stays while the other one goes on. */
struct versions_side {
    struct local local;
    struct name_listing listing;
    struct client_entry entry;
    int status; /* ERR_NOT_FOUND: it is at its end */
};

static void side_open(struct versions_side *s, const char *command, const char *dir, const char *prefix, bool past) {
    s->status = local_open(&s->local, command, dir, -1);
    if (s->status == 0) {
        listing_begin(&s->listing, &s->local, prefix, past);
        s->status = listing_next(&s->listing, &s->entry);
    }
}

static bool side_failed(const struct versions_side *s) {
    return s->status != 0 && s->status != ERR_NOT_FOUND;
}

uint64_t versions_ended_ms(const struct client_entry *e) {
    return e->attributes.user_size == sizeof(uint64_t) ? get_u64(e->attributes.user) : UINT64_MAX;
}

int versions_run(const char *command, const char *dir, const char *prefix, versions_each *each, void *ctx) {
    struct versions_side now, past;
    bool more = true;
    side_open(&now, command, dir, prefix, false);
    side_open(&past, command, dir, prefix, true);
    while (more && (now.status == 0 || past.status == 0)) {
        bool kept = now.status != 0 || (past.status == 0 && listing_compare(past.entry.name, now.entry.name) < 0);
        struct versions_side *s = kept ? &past : &now;
        if (side_failed(kept ? &now : &past)) {
            break; /* what it would have said is missing */
        }
        more = each(ctx, &s->entry, kept);
        s->status = listing_next(&s->listing, &s->entry);
    }
    const struct versions_side *failed = side_failed(&now) ? &now : side_failed(&past) ? &past : NULL;
    int exit_code = failed ? local_complain(&failed->local, failed->status) : CLI_DONE;
    local_close(&now.local);
    local_close(&past.local);
    return exit_code;
}
