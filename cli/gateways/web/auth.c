/* Identifies the user of a request by a token or a session cookie. */
#include "cli/gateways/web/auth.h"

#include <strings.h>

#include "cli/gateways/web/monitor.h"
#include "cli/gateways/web/handles.h"
#include "cli/gateways/web/records.h"
#include "cli/gateways/web/s3_user.h"
#include "cli/gateways/web/sessions.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/system/system.h"

#define RIGHTS_TIMEOUT_MS 6000 /* a node takes up to 4.5 seconds to confirm or refuse a client */
#define RECORD_TIMEOUT_MS 10000
#define RECHECK_MS 5000 /* a logout at another dashboard takes this long to apply here */
#define RECHECK_TIMEOUT_MS 1000
#define BEARER "Bearer "
#define NOT_LOGGED_IN "you are not logged in; open the login page, or " WEB_NEW_LINK

/* ---- the user --------------------------------------------------------------------------------------------------- */

/* An S3 key gets the plain text from a gateway, and an admin can create such a key. Other clients have only the
 * ciphertext unless they hold the key file, so the dashboard gives them more only if its operator has chosen that. */
bool web_may_decrypt(const struct web_request *r) {
    return r->s3 || r->user->access == SHOAL_ACCESS_ADMIN || r->service->sse_for_clients;
}

static void rights_arrived(struct web_request *r) {
    const struct shoal_client *user;
    int rc = shoal_rights_result(r->op, &user);
    if (rc == SHOAL_ERR_AUTH) {
        web_fail(r, rc, "the client behind this login or link was revoked or has expired");
    } else if (web_has_result(r, rc)) {
        r->user = user;
        const int encryption = web_may_decrypt(r) ? SHOAL_ENCRYPTION_SSE : SHOAL_ENCRYPTION_SSE_WRITES;
        CHECK(shoal_set_encryption(r->shoal, encryption) == 0);
        r->user_op = r->op;
        r->op = NULL;
        r->identified(r);
    }
}

/* A request for the rights precedes every route, so that a revoked client also loses the routes that need no node. */
void web_become(struct web_request *r, const char *subject, web_step *next) {
    r->subject = http_arena_printf(&r->arena, "%s", subject ? subject : "");
    if (web_is_s3_subject(r->subject)) {
        web_s3_become(r, next);
        return;
    }
    if (r->subject[0] == '\0') {
        static const struct shoal_client local = {.name = "local", .access = SHOAL_ACCESS_ADMIN};
        r->identified = next;
        r->shoal = r->service->shoal;
        shoal_op_free(r->op);
        r->op = NULL;
        r->user = &local;
        next(r);
        return;
    }

    int rc = web_handle_acquire(r->service->handles, r->subject, &r->handle);
    if (rc != 0) {
        web_fail(r, SHOAL_ERR_BUSY, "the dashboard cannot connect for another client: %s", shoal_status_text(rc));
        return;
    }

    r->identified = next;
    r->shoal = web_handle_shoal(r->handle);
    web_follow_stream(r, shoal_op_set_timeout(shoal_rights(r->shoal), RIGHTS_TIMEOUT_MS), rights_arrived);
}

/* ---- tokens ----------------------------------------------------------------------------------------------------- */

static void token_verified(struct web_request *r) {
    const struct shoal_attestation *attestation;
    int rc = shoal_attestation_result(r->op, &attestation);
    const bool lasts_too_long = rc == 0 && !attestation->client_key &&
                                attestation->expires_ms - attestation->issued_ms > WEB_LOCAL_TOKEN_MAX_MS;
    if (rc == SHOAL_ERR_EXPIRED) {
        web_fail(r, SHOAL_ERR_AUTH, "the token has expired; create one with 'shoal web token'");
    } else if (rc == SHOAL_ERR_INVALID || lasts_too_long) {
        web_fail(r, SHOAL_ERR_AUTH,
                 "the token is invalid, or its client was revoked; create one with 'shoal web token'");
    } else if (web_has_result(r, rc)) {
        r->expires_ms = attestation->expires_ms;
        web_become(r, attestation->client_key, r->identified);
    }
}

static void use_token(struct web_request *r, const char *header) {
    const char *token = "";
    if (strncasecmp(header, BEARER, strlen(BEARER)) == 0) {
        token = header + strlen(BEARER);
    }
    web_follow(r, shoal_verify(r->service->shoal, WEB_PURPOSE_TOKEN, http_trim(&r->arena, token, strlen(token))),
               token_verified);
}

/* ---- cookies ---------------------------------------------------------------------------------------------------- */

/* Browsers share cookies among the ports of a host, so each port needs its own name. */
static const char *cookie_name(struct web_request *r) {
    const char *colon = strrchr(r->host, ':');
    const bool has_port = colon && !strchr(colon, ']');
    return http_arena_printf(&r->arena, "shoal_session%s=", has_port ? colon + 1 : "");
}

uint64_t web_session_lifetime_ms(const char *subject) {
    return subject[0] == '\0' ? WEB_LOCAL_SESSION_MS : WEB_SESSION_MS;
}

void web_set_cookie(struct web_request *r, const char *value, uint64_t lifetime_ms) {
    http_add_header(r->http, "Set-Cookie",
                    http_arena_printf(&r->arena, "%s%s; Path=%s/; Max-Age=%" PRIu64 "; HttpOnly; SameSite=Strict%s",
                                      cookie_name(r), value, r->service->base_path, lifetime_ms / 1000,
                                      strcmp(web_scheme(r), "https") == 0 ? "; Secure" : ""));
}

static const char *find_cookie(struct web_request *r) {
    const char *name = cookie_name(r);
    const char *at = web_header(r, "Cookie");
    for (; at && *at; at += strcspn(at, ";"), at += strspn(at, "; ")) {
        if (http_starts_with(at, name)) {
            return http_arena_copy(&r->arena, at + strlen(name), strcspn(at + strlen(name), ";"));
        }
    }
    return NULL;
}

static const char *derive(struct web_request *r, const char *use, const char *cookie) {
    const struct digest_part parts[] = {{use, strlen(use) + 1}, {cookie, strlen(cookie)}};
    char *text = http_arena_alloc(&r->arena, HEX_SIZE(DIGEST_SIZE));
    struct digest digest;
    digest_of_parts(parts, 2, &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, text);
    return text;
}

const char *web_session_key(struct web_request *r, const char *cookie) {
    return http_arena_printf(&r->arena, "%.*s%s", WEB_EXPIRY_DIGITS, cookie, derive(r, "web session", cookie));
}

/* SameSite does not separate the ports or the subdomains of a site, so a change also needs the session's secret. */
static bool is_from_own_page(struct web_request *r) {
    const char *csrf = web_header(r, "X-Shoal-CSRF");
    const char *site = web_header(r, "Sec-Fetch-Site");
    const bool is_same_origin = !site || strcmp(site, "same-origin") == 0;
    const bool reads = strcmp(r->http->method, "GET") == 0 || strcmp(r->http->method, "HEAD") == 0;

    if (!reads) {
        return csrf && web_secrets_equal(csrf, r->csrf) && is_same_origin;
    }
    if (!http_starts_with(r->path, "/api/")) {
        return true;
    }
    return is_same_origin || strcmp(site, "none") == 0;
}

/* A session ends when the node that signed its link leaves the swarm, because that node's key can sign a link for any
 * client. The check uses the monitor's last reading, so that it also works while the dashboard's node is down. */
static bool signer_has_left(const struct web_request *r, const struct web_session *session) {
    const struct shoal_swarm *swarm = web_monitor_reading(r->service->monitor)->swarm;
    for (size_t i = 0; swarm && i < swarm->node_count; i++) {
        if (swarm->nodes[i]->number == session->signer) {
            return swarm->nodes[i]->state == SHOAL_NODE_GONE;
        }
    }
    return false;
}

static void use_session(struct web_request *r, const struct web_session *session) {
    r->expires_ms = session->expires_ms;
    if (signer_has_left(r, session)) {
        web_fail(r, SHOAL_ERR_AUTH, "the node that made your login link has left the swarm; " WEB_NEW_LINK);
    } else if (is_from_own_page(r)) {
        web_become(r, session->subject, r->identified);
    } else {
        web_fail(r, SHOAL_ERR_DENIED,
                 "the request comes from another site, or lacks the header X-Shoal-CSRF; reload the page");
    }
}

/* A session that this dashboard knows continues while its record cannot be read. */
static void record_arrived(struct web_request *r) {
    struct web_sessions *all = r->service->sessions;
    const uint64_t now_ms = sys_wall_ms();
    const struct web_session *known = web_session_find(all, r->cookie, now_ms);
    const struct shoal_key *record;
    const int rc = shoal_key_next(r->op, &record);
    const char *subject = NULL;

    if (rc == 0) {
        subject = web_record_text(r, record, "subject");
    }

    const bool is_invalid = rc == 0 && (!subject || web_code_outlasts(r->cookie, web_session_lifetime_ms(subject)));
    if (rc == SHOAL_ERR_NOT_FOUND || is_invalid) {
        web_session_end(all, r->cookie);
        web_fail(r, SHOAL_ERR_AUTH, NOT_LOGGED_IN);
    } else if (known && rc != SHOAL_PENDING) {
        use_session(r, known);
    } else if (web_has_result(r, rc) && subject) {
        struct web_session session = {.signer = (uint32_t)web_record_number(record, "signer"),
                                      .checked_ms = now_ms,
                                      .expires_ms = web_code_expiry(r->cookie)};
        (void)snprintf(session.subject, sizeof(session.subject), "%s", subject);
        (void)web_session_add(all, &session, r->cookie, NULL, now_ms);
        use_session(r, &session);
    }
}

void web_authenticate(struct web_request *r, web_step *next) {
    const char *authorization = web_header(r, "Authorization");
    const char *cookie = find_cookie(r);
    const uint64_t now_ms = sys_wall_ms();
    const bool has_cookie = cookie && web_code_expiry(cookie) > now_ms;
    r->identified = next;

    /* A browser may add the credentials of a proxy in front of the dashboard. */
    if (authorization && (!has_cookie || strncasecmp(authorization, BEARER, strlen(BEARER)) == 0)) {
        use_token(r, authorization);
        return;
    }
    if (!has_cookie) {
        web_fail(r, SHOAL_ERR_AUTH, NOT_LOGGED_IN);
        return;
    }

    struct web_session *session = web_session_find(r->service->sessions, cookie, now_ms);
    r->cookie = cookie;
    r->csrf = derive(r, "web csrf", cookie);
    if (r->route && r->route->handler == web_route_logout && is_from_own_page(r)) {
        web_set_cookie(r, "", 0); /* The browser is logged out even if an outage fails the following steps. */
    }
    if (session && (session->offline || now_ms - session->checked_ms < RECHECK_MS)) {
        use_session(r, session);
        return;
    }
    if (session) {
        session->checked_ms = now_ms;
    }
    struct shoal_op *get = shoal_kv_get(r->service->shoal, WEB_SESSIONS_SPACE, web_session_key(r, cookie), NULL);
    web_follow_stream(r, shoal_op_set_timeout(get, session ? RECHECK_TIMEOUT_MS : RECORD_TIMEOUT_MS), record_arrived);
}

/* ---- routes ------------------------------------------------------------------------------------------------------ */

static bool has_whole_bucket(const char *const *prefixes, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (strcspn(prefixes[i], "/") + 1 == strlen(prefixes[i])) {
            return true;
        }
    }
    return false;
}

static bool may_create_buckets(const struct web_request *r) {
    const struct shoal_client *user = r->user;
    if (r->s3) {
        return web_s3_creates_buckets(r);
    }
    if (user->access == SHOAL_ACCESS_READ) {
        return has_whole_bucket(user->write_prefixes, user->write_prefix_count);
    }
    return user->prefix_count == 0 || has_whole_bucket(user->prefixes, user->prefix_count);
}

void web_route_session(struct web_request *r) {
    const struct shoal_client *user = r->user;
    WEB_SEND(r, json_text("name", user->name), json_text("access", shoal_access_name(user->access)),
             json_texts("prefixes", user->prefixes, user->prefix_count),
             json_texts("write_prefixes", user->write_prefixes, user->write_prefix_count),
             json_bool("local", r->subject[0] == '\0'), json_bool("s3_key", r->s3 != NULL),
             json_bool("creates_buckets", may_create_buckets(r)), json_text("s3_url", r->service->s3_url),
             json_text("csrf", r->csrf), json_time("expires", r->expires_ms), json_text("release", shoal_release()));
}

static void record_removed(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (rc < 0 && rc != SHOAL_ERR_NOT_FOUND) {
        web_fail(r, rc, "this browser is logged out, but the swarm cannot delete the record of its session: %s",
                 shoal_status_text(rc));
    } else if (rc != SHOAL_PENDING) {
        web_send(r);
    }
}

void web_route_logout(struct web_request *r) {
    if (!r->cookie) {
        web_fail(r, SHOAL_ERR_INVALID, "a token has no session; it ends when it expires or its client is revoked");
        return;
    }

    const struct web_session *session = web_session_find(r->service->sessions, r->cookie, sys_wall_ms());
    const bool offline = session && session->offline;
    web_session_end(r->service->sessions, r->cookie);
    if (offline) {
        web_send(r);
        return;
    }
    struct shoal_op *removal =
        shoal_kv_remove(r->service->shoal, WEB_SESSIONS_SPACE, web_session_key(r, r->cookie), NULL);
    web_follow_stream(r, shoal_op_set_timeout(removal, RECORD_TIMEOUT_MS), record_removed);
}
