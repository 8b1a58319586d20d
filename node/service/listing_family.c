/* Listings of files, versions, uploads and parts. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/service/operation_internal.h"

static struct client_text key_of(struct client_text name) {
    const char *slash = name.size > 0 ? memchr(name.bytes, '/', name.size) : NULL;
    return slash ? (struct client_text){slash + 1, name.size - (size_t)(slash + 1 - name.bytes)} : name;
}

static void listed(void *ctx, const struct files_result *result, const struct client_entry *entries, uint32_t count,
                   bool more) {
    struct service_request *r = ctx;
    if (result->status) {
        request_result(r, result);
    } else {
        request_reply_rows(
            r, &(struct client_message){.kind = client_response_kind(r->operation->request_kind), .u.list.more = more},
            entries, count);
    }
}

/* `prefix` is that of the request, or a longer one. */
static void list_page(struct service_request *r, const struct client_message *m, struct client_text prefix,
                      files_list_cb *done) {
    struct version after_version;
    memcpy(after_version.bytes, m->u.ls.after_version, sizeof(after_version.bytes));
    if (m->kind != CLIENT_ENTRIES) {
        files_list(r->node->files, &(const struct files_list_params){.prefix = prefix,
                                                                     .after = m->u.ls.after,
                                                                     .old_versions = m->u.ls.past,
                                                                     .with_times = m->kind == CLIENT_LS_TIMES,
                                                                     .after_version = after_version,
                                                                     .limit = m->u.ls.limit,
                                                                     .plain_only = r->channel->plain_only,
                                                                     .done = done,
                                                                     .ctx = r});
        return;
    }
    files_entries(r->node->files,
                  &(const struct files_entries_params){.scope = m->u.ls.scope,
                                                       .prefix = prefix,
                                                       .delimiter = m->u.ls.delimiter,
                                                       .folder_base = (uint32_t)key_of(m->u.ls.prefix).size,
                                                       .after = {m->u.ls.after.bytes, m->u.ls.after.size},
                                                       .after_version = after_version,
                                                       .after_part = m->u.ls.after_part,
                                                       .limit = m->u.ls.limit,
                                                       .plain_only = r->channel->plain_only,
                                                       .done = done,
                                                       .ctx = r});
}

/* ---- a listing that the client's rights cover only in part ------------------------------------------------------ */

/* The client's prefixes are sorted and disjoint, so a page comes from the first of them that has names after the
 * cursor. */
struct partial_listing {
    struct client_message request; /* its texts are the copies below */
    char prefix[CLIENT_NAME_MAX], after[CLIENT_NAME_MAX], delimiter[LISTING_DELIMITER_MAX];
    struct access_prefix at;          /* in the principal's rights, and so valid while the request has a channel */
    char part[ACCESS_PREFIX_MAX + 1]; /* `at`, and a slash */
};

static void part_listed(void *ctx, const struct files_result *result, const struct client_entry *entries,
                        uint32_t count, bool more) {
    struct service_request *r = ctx;
    struct partial_listing *l = r->work;
    const struct client_message *m = &l->request;
    const struct client_text after_key = m->kind == CLIENT_ENTRIES ? m->u.ls.after : key_of(m->u.ls.after);
    bool next = !result->status && !more && r->channel &&
                rights_next_listed(&r->channel->principal->rights, m->u.ls.prefix, after_key, &l->at);
    if (next && count == 0) {
        memcpy(l->part, l->at.bytes, l->at.size);
        l->part[l->at.size] = '/';
        list_page(r, m, (struct client_text){l->part, l->at.size + access_prefix_is_name(l->at)}, part_listed);
        return;
    }
    free(l);
    listed(r, result, entries, count, more || next);
}

static void keep_text(const char **text, size_t size, char *copy) {
    *text = size > 0 ? memcpy(copy, *text, size) : copy;
}

static void ls_begin(struct service_request *r, const struct client_message *m) {
    if (access_covers_all(&r->channel->principal->rights, m->u.ls.prefix.bytes, m->u.ls.prefix.size)) {
        list_page(r, m, m->u.ls.prefix, listed);
        return;
    }
    struct partial_listing *l = r->work = calloc(1, sizeof(*l));
    CHECK(l);
    l->request = *m;
    keep_text(&l->request.u.ls.prefix.bytes, m->u.ls.prefix.size, l->prefix);
    keep_text(&l->request.u.ls.after.bytes, m->u.ls.after.size, l->after);
    keep_text(&l->request.u.ls.delimiter.bytes, m->u.ls.delimiter.size, l->delimiter);
    part_listed(r, &(const struct files_result){0}, NULL, 0, false);
}

static void ls_release(struct service_request *r) {
    free(r->work);
}

static const struct operation operations[] = {
    {OPERATION(CLIENT_LS, "ls", ls_begin, ACCESS_READ, NAMES_LISTING), .release = ls_release},
    {OPERATION(CLIENT_LS_TIMES, "ls", ls_begin, ACCESS_READ, NAMES_LISTING), GATE(FEATURE_VERSION_TIMES),
     .release = ls_release},
    {OPERATION(CLIENT_ENTRIES, "ls", ls_begin, ACCESS_READ, NAMES_LISTING), GATE(FEATURE_DELIMITERS),
     .release = ls_release},
};
const struct family listing_family = {operations, sizeof(operations) / sizeof(operations[0])};
