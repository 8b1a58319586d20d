#include "cli/versions.h"

#include "crypto/errors.h"

#define TIMES_SOCKET_PROTOCOL 2

/* One of the two listings, over a connection of its own: so an entry stays while the other one goes on. */
struct versions_side {
    struct local local;
    struct name_listing listing;
    struct client_entry entry;
    int status; /* ERR_NOT_FOUND: it is at its end */
};

static void side_open(struct versions_side *s, const char *command, const char *dir, const char *prefix, bool past,
                      enum client_kind kind) {
    s->status = local_open(&s->local, command, dir, -1);
    if (s->status == 0 && kind == CLIENT_LS_TIMES) {
        s->status = local_hello(&s->local, TIMES_SOCKET_PROTOCOL, NULL);
    }
    if (s->status == 0) {
        listing_begin(&s->listing, &s->local, prefix, past);
        s->listing.request.kind = kind;
        s->status = listing_next(&s->listing, &s->entry);
    }
}

static bool side_failed(const struct versions_side *s) {
    return s->status != 0 && s->status != ERR_NOT_FOUND;
}

static int merge(const char *command, const char *dir, const char *prefix, enum client_kind kept_kind,
                 versions_each *each, void *ctx) {
    struct versions_side now, past;
    bool more = true;
    side_open(&now, command, dir, prefix, false, CLIENT_LS);
    side_open(&past, command, dir, prefix, true, kept_kind);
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

int versions_run(const char *command, const char *dir, const char *prefix, versions_each *each, void *ctx) {
    return merge(command, dir, prefix, CLIENT_LS, each, ctx);
}

int versions_run_timed(const char *command, const char *dir, const char *prefix, versions_each *each, void *ctx) {
    return merge(command, dir, prefix, CLIENT_LS_TIMES, each, ctx);
}
