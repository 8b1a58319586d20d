/* Share links. The code of a link is the key of its record (records.h), so deleting the record revokes the link.
 *
 * The code of a link from release 0.3.0 is an attestation instead. Such a link has no record, and still works. */
#include "cli/gateways/web/shares.h"

#include "cli/gateways/web/auth.h"
#include "cli/gateways/web/download.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/preconditions.h"
#include "cli/gateways/web/public_access.h"
#include "cli/gateways/web/records.h"
#include "cli/gateways/web/s3_user.h"
#include "node/system/system.h"

#define SHARES_PER_SUBJECT 1000 /* unexpired; concurrent requests can each add one more */
#define AFTER_ALL_CODES "g"

/* The query parameter and the signed text are those of release 0.3.0 unless the version has returned. */
static const char *returns_text(struct http_arena *arena, uint64_t returns) {
    if (returns > 0) {
        return http_arena_printf(arena, "&returns=%" PRIu64, returns);
    }
    return "";
}

static const char *purpose_of(struct web_request *r, const struct web_share *s) {
    return http_arena_printf(&r->arena, WEB_PURPOSE_SHARE "%s%s %s", s->version, returns_text(&r->arena, s->returns),
                             s->name);
}

const char *web_share_path(struct http_arena *arena, const struct web_share *s) {
    return http_arena_printf(arena, "/share?name=%s&version=%s%s&code=%s", http_url_encode(arena, s->name, true),
                             s->version, returns_text(arena, s->returns), s->code);
}

static void put_link(struct web_request *r, const struct web_share *s) {
    const char *url = http_arena_printf(&r->arena, "%s://%s%s%s", web_scheme(r), web_header(r, "Host"),
                                        r->service->base_path, web_share_path(&r->arena, s));
    JSON_PUT(&r->json, json_text("url", url), json_time("expires", web_code_expiry(s->code)), json_text("id", s->code));
}

/* Returns false if the record is malformed. */
static bool read_record(struct web_request *r, const struct shoal_key *record, struct web_share *out,
                        const char **ret_subject) {
    *out = (struct web_share){.name = web_record_text(r, record, "name"),
                              .version = web_record_text(r, record, "version"),
                              .returns = web_record_number(record, "returns"),
                              .code = record->key};
    *ret_subject = web_record_text(r, record, "subject");
    return out->name && out->version && *ret_subject;
}

/* It sorts before the codes of all unexpired links. */
static const char *code_of_now(struct web_request *r) {
    return http_arena_printf(&r->arena, "%0*" PRIx64, WEB_EXPIRY_DIGITS, sys_wall_ms());
}

static void list_records(struct web_request *r, const char *first, web_step *step) {
    web_follow(r,
               shoal_kv_list(r->service->shoal, WEB_SHARES_SPACE, first,
                             SHOAL_OPTIONS(shoal_read_options, .end = AFTER_ALL_CODES)),
               step);
}

/* The node checks only that the user may read the file. */
static bool may_share(struct web_request *r, const char *name) {
    const char *full_name = name;
    if (!strchr(name, '/')) {
        full_name = http_arena_printf(&r->arena, "default/%s", name);
    }
    for (size_t i = 0; i < r->user->write_prefix_count; i++) {
        if (http_starts_with(full_name, r->user->write_prefixes[i])) {
            return true;
        }
    }
    return r->user->access >= SHOAL_ACCESS_WRITE;
}

static bool check_bucket(struct web_request *r) {
    if (web_has_result(r, r->bucket_status) && !web_bucket_allows_sharing(r->bucket)) {
        web_fail(r, SHOAL_ERR_DENIED, "permission denied: bucket %s blocks public access, which includes share links",
                 r->bucket->name);
    }
    return !r->over;
}

/* ---- creating --------------------------------------------------------------------------------------------------- */

json_t *web_share_issue(struct http_arena *arena, struct web_share *s, const char *subject, const char *creator) {
    const uint64_t now_ms = sys_wall_ms();
    s->code = web_code_new(arena, now_ms + s->lifetime_ms);
    return json_pack("{sssssIsssssI}", "name", s->name, "version", s->version, "returns", (json_int_t)s->returns,
                     "subject", subject, "created_by", creator, "created_ms", (json_int_t)now_ms);
}

static void share_recorded(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (web_has_result(r, rc)) {
        put_link(r, r->state);
        web_send(r);
    }
}

static void record_share(struct web_request *r) {
    struct web_share *s = r->state;
    if (!check_bucket(r)) {
        return;
    }
    json_t *record = web_share_issue(&r->arena, s, r->subject, r->user->name);
    web_record_add(r, WEB_SHARES_SPACE, s->code, record, share_recorded);
}

static void file_found(struct web_request *r) {
    struct web_share *s = r->state;
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    if (!web_has_result(r, rc)) {
        return;
    }
    if (!web_check_decryptable(r, file)) {
        return;
    }

    s->version = web_version_text(r, &file->version);
    s->returns = web_returns_of(file);
    web_load_bucket_of(r, s->name, record_share);
}

static void count_links(struct web_request *r) {
    struct web_share *s = r->state;
    const struct shoal_key *record;
    int rc;
    while ((rc = shoal_key_next(r->op, &record)) == 0) {
        const char *subject = web_record_text(r, record, "subject");
        if (subject && strcmp(subject, r->subject) == 0) {
            s->others++;
        }
    }

    if (s->others >= SHARES_PER_SUBJECT) {
        web_fail(r, SHOAL_ERR_REFUSED, "%s has reached the limit of %d share links; revoke one first", r->user->name,
                 SHARES_PER_SUBJECT);
    } else if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        web_follow(r, shoal_stat(r->shoal, s->name, NULL), file_found);
    }
}

void web_route_share(struct web_request *r) {
    struct web_share *s = web_new_state(r, sizeof(*s));
    s->name = web_file_name(r, "name");
    s->lifetime_ms = web_duration(r, "expires", SHARE_DEFAULT_MS, SHARE_MAX_MS);
    if (!may_share(r, s->name)) {
        web_fail(r, SHOAL_ERR_DENIED, "permission denied: sharing a file needs write access to it");
    }
    if (!r->over) {
        list_records(r, code_of_now(r), count_links);
    }
}

/* ---- listing and revoking --------------------------------------------------------------------------------------- */

/* Returns false for another user's link, unless the user is an admin. */
static bool read_visible_record(struct web_request *r, const struct shoal_key *record, struct web_share *out) {
    const char *subject;
    if (!read_record(r, record, out, &subject)) {
        return false;
    }
    return r->user->access == SHOAL_ACCESS_ADMIN || strcmp(subject, r->subject) == 0;
}

struct web_share_page {
    const char *last; /* the code of the last link that the user has received */
    uint64_t limit;
};

static void records_arrived(struct web_request *r) {
    struct web_share_page *page = r->state;
    const struct shoal_key *record;
    struct web_share s;
    int rc;

    while ((rc = shoal_key_next(r->op, &record)) == 0 && json_count(&r->json) < page->limit) {
        if (strcmp(record->key, page->last) != 0 && read_visible_record(r, record, &s)) {
            page->last = http_arena_printf(&r->arena, "%s", s.code);
            json_open_object(&r->json, NULL);
            put_link(r, &s);
            JSON_PUT(&r->json, json_text("name", s.name), json_text("version", s.version),
                     json_text("created_by", web_record_text(r, record, "created_by")),
                     json_time("created", web_record_number(record, "created_ms")));
            json_close(&r->json);
        }
    }

    if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        json_close(&r->json);
        WEB_SEND(r, json_text("next", rc == 0 ? page->last : NULL));
    }
}

void web_route_shares(struct web_request *r) {
    struct web_share_page *page = web_new_state(r, sizeof(*page));
    const char *now = code_of_now(r);
    const char *after = web_text(r, "after", "");
    page->limit = web_count(r, "limit", WEB_PAGE_DEFAULT, 1, WEB_PAGE_MAX);
    page->last = strcmp(after, now) > 0 ? after : now;
    if (after[0] != '\0' && web_code_expiry(after) == 0) {
        web_fail(r, SHOAL_ERR_INVALID, "after: expected the 'next' of an earlier response");
    }
    if (!r->over) {
        json_open_array(&r->json, "shares");
        list_records(r, page->last, records_arrived);
    }
}

static void revoked_record_found(struct web_request *r) {
    const struct shoal_key *record;
    struct web_share s;
    const int rc = shoal_key_next(r->op, &record);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        web_fail(r, rc, "there is no such share link");
    } else if (rc == 0 && !read_visible_record(r, record, &s)) {
        web_fail(r, SHOAL_ERR_DENIED, "permission denied: only its creator or an admin revokes a share link");
    } else if (web_has_result(r, rc)) {
        web_finish(r, shoal_kv_remove(r->service->shoal, WEB_SHARES_SPACE, web_text(r, "id", ""), NULL));
    }
}

void web_route_revoke_share(struct web_request *r) {
    const char *id = web_text(r, "id", "");
    if (web_code_expiry(id) == 0) {
        web_fail(r, SHOAL_ERR_INVALID, "id: expected the id of a share link");
    } else {
        web_follow(r, shoal_kv_get(r->service->shoal, WEB_SHARES_SPACE, id, NULL), revoked_record_found);
    }
}

/* ---- using ------------------------------------------------------------------------------------------------------ */

static void refuse_link(struct web_request *r, const char *fault) {
    web_fail(r, SHOAL_ERR_AUTH, "this share link %s", fault);
}

static void send_unless_blocked(struct web_request *r) {
    if (check_bucket(r)) {
        web_s3_authorize(r, web_send_shared_file);
    }
}

/* The creator may have lost rights since, and any client can have a node attest any purpose. */
static void creator_identified(struct web_request *r) {
    const struct web_share *s = r->state;
    if (may_share(r, s->name)) {
        web_load_bucket_of(r, s->name, send_unless_blocked);
    } else {
        refuse_link(r, "is invalid, because its creator may not share the file");
    }
}

static void used_record_found(struct web_request *r) {
    const struct shoal_key *record;
    const char *subject = NULL;
    struct web_share s;
    const int rc = shoal_key_next(r->op, &record);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        refuse_link(r, "was revoked, or is invalid");
    } else if (rc == 0 &&
               (!read_record(r, record, &s, &subject) || strcmp(purpose_of(r, &s), purpose_of(r, r->state)) != 0)) {
        refuse_link(r, "is invalid");
    } else if (web_has_result(r, rc) && subject) {
        web_become(r, subject, creator_identified);
    }
}

static void attestation_verified(struct web_request *r) {
    const struct shoal_attestation *attestation;
    const int rc = shoal_attestation_result(r->op, &attestation);
    const bool lasts_too_long = rc == 0 && attestation->expires_ms - attestation->issued_ms > SHARE_MAX_MS;
    if (rc == SHOAL_ERR_EXPIRED) {
        refuse_link(r, "has expired");
    } else if (rc == SHOAL_ERR_INVALID || lasts_too_long) {
        refuse_link(r, "is invalid");
    } else if (web_has_result(r, rc)) {
        web_become(r, attestation->client_key, creator_identified);
    }
}

void web_route_shared_file(struct web_request *r) {
    const struct shoal_version version = web_version(r);
    struct web_share *s = web_new_state(r, sizeof(*s));
    s->name = web_file_name(r, "name");
    s->version = web_version_text(r, &version);
    s->returns = web_shared_returns(r);
    s->code = web_text(r, "code", "");
    const uint64_t expires_ms = web_code_expiry(s->code);
    if (r->over) {
        return;
    }

    if (expires_ms == 0) {
        web_follow(r, shoal_verify(r->service->shoal, purpose_of(r, s), s->code), attestation_verified);
    } else if (expires_ms <= sys_wall_ms()) {
        refuse_link(r, "has expired");
    } else if (web_code_outlasts(s->code, SHARE_MAX_MS)) {
        refuse_link(r, "is invalid");
    } else {
        web_follow(r, shoal_kv_get(r->service->shoal, WEB_SHARES_SPACE, s->code, NULL), used_record_found);
    }
}
