#include "cli/gateways/web/auth.h"

#include <strings.h>

#include "cli/term/used_links.h"
#include "cli/gateways/web/monitor.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/sessions.h"
#include "node/system/system.h"

#define RIGHTS_TIMEOUT_MS 6000 /* a node takes up to 4.5 seconds to confirm or refuse a client */
#define RECORD_TIMEOUT_MS 10000
#define BEARER "Bearer "
#define NEW_LINK "run 'shoal web login', and open the link that it prints"
#define NEW_OFFLINE_LINK "run 'shoal web login --offline' on the dashboard's node"

/* ---- the user --------------------------------------------------------------------------------------------------- */

static void rights_arrived(struct web_request *r) {
    const struct shoal_client *user;
    int rc = shoal_rights_result(r->op, &user);
    if (rc == SHOAL_ERR_AUTH) {
        web_fail(r, rc, "the client behind this login or link was revoked or has expired");
    } else if (web_has_result(r, rc)) {
        r->user = user;
        r->user_op = r->op;
        r->op = NULL;
        r->identified(r);
    }
}

/* A request for the rights precedes every route, so that a revoked client also loses the routes that need no node. */
void web_become(struct web_request *r, const char *client_key, web_step *next) {
    int rc = client_key ? web_handle_acquire(r->service->handles, client_key, &r->handle) : 0;
    if (rc != 0) {
        web_fail(r, SHOAL_ERR_BUSY, "the dashboard cannot connect for another client: %s", shoal_status_text(rc));
        return;
    }
    r->identified = next;
    r->shoal = client_key ? web_handle_shoal(r->handle) : r->service->shoal;
    if (!client_key) {
        static const struct shoal_client local = {.name = "local", .access = SHOAL_ACCESS_ADMIN};
        shoal_op_free(r->op);
        r->op = NULL;
        r->user = &local;
        next(r);
        return;
    }
    web_follow_stream(r, shoal_op_set_timeout(shoal_rights(r->shoal), RIGHTS_TIMEOUT_MS), rights_arrived);
}

/* ---- tokens ----------------------------------------------------------------------------------------------------- */

static void token_verified(struct web_request *r) {
    const struct shoal_attestation *a;
    int rc = shoal_attestation_result(r->op, &a);
    if (rc == SHOAL_ERR_INVALID || rc == SHOAL_ERR_EXPIRED ||
        (rc == 0 && !a->client_key && a->expires_ms - a->issued_ms > WEB_LOCAL_TOKEN_MAX_MS)) {
        web_fail(r, SHOAL_ERR_AUTH, "the token %s; create one with 'shoal web token'",
                 rc == SHOAL_ERR_EXPIRED ? "has expired" : "is invalid");
    } else if (web_has_result(r, rc)) {
        r->expires_ms = a->expires_ms;
        web_become(r, a->client_key, r->identified);
    }
}

static void use_token(struct web_request *r, const char *header, web_step *next) {
    const char *token = strncasecmp(header, BEARER, strlen(BEARER)) == 0 ? header + strlen(BEARER) : "";
    r->identified = next;
    web_follow(r, shoal_verify(r->service->shoal, WEB_PURPOSE_TOKEN, http_trim(&r->arena, token, strlen(token))),
               token_verified);
}

/* ---- cookies ---------------------------------------------------------------------------------------------------- */

/* Browsers share cookies among the ports of a host, so each port needs its own name. */
static const char *cookie_name(struct web_request *r) {
    const char *colon = strrchr(r->host, ':');
    return http_arena_printf(&r->arena, "shoal_session%s=", colon && !strchr(colon, ']') ? colon + 1 : "");
}

static void set_cookie(struct web_request *r, const char *value, uint64_t lifetime_ms) {
    http_add_header(r->http, "Set-Cookie",
                    http_arena_printf(&r->arena, "%s%s; Path=/; Max-Age=%" PRIu64 "; HttpOnly; SameSite=Strict%s",
                                      cookie_name(r), value, lifetime_ms / 1000,
                                      strcmp(web_scheme(r), "https") == 0 ? "; Secure" : ""));
}

static const char *find_cookie(struct web_request *r) {
    const char *name = cookie_name(r), *at = web_header(r, "Cookie");
    for (; at && *at; at += strcspn(at, ";"), at += strspn(at, "; ")) {
        if (http_starts_with(at, name)) {
            return http_arena_copy(&r->arena, at + strlen(name), strcspn(at + strlen(name), ";"));
        }
    }
    return NULL;
}

/* SameSite does not separate the ports or the subdomains of a site, so a change also needs the session's secret. */
static bool is_from_own_page(struct web_request *r) {
    const char *csrf = web_header(r, "X-Shoal-CSRF"), *site = web_header(r, "Sec-Fetch-Site");
    if (strcmp(r->http->method, "GET") == 0 || strcmp(r->http->method, "HEAD") == 0) {
        return !http_starts_with(r->path, "/api/") || !site || strcmp(site, "same-origin") == 0 ||
               strcmp(site, "none") == 0;
    }
    return csrf && web_secrets_equal(csrf, r->csrf) && (!site || strcmp(site, "same-origin") == 0);
}

/* A removed node may be in other hands, and whoever has it could have made the link for any client. The monitor's
 * reading decides, so that a session still gets the last status while the dashboard's node is down. */
static bool signer_has_left(const struct web_request *r, const struct web_session *s) {
    const struct shoal_swarm *swarm = web_monitor_reading(r->service->monitor)->swarm;
    for (size_t i = 0; swarm && i < swarm->node_count; i++) {
        if (swarm->nodes[i]->number == s->signer) {
            return swarm->nodes[i]->state == SHOAL_NODE_GONE;
        }
    }
    return false;
}

void web_authenticate(struct web_request *r, web_step *next) {
    const char *authorization = web_header(r, "Authorization"), *cookie = find_cookie(r);
    const struct web_session *s = cookie ? web_session_find(r->service->sessions, cookie, sys_wall_ms()) : NULL;
    /* A browser may add the credentials of a proxy in front of the dashboard. */
    if (authorization && (!s || strncasecmp(authorization, BEARER, strlen(BEARER)) == 0)) {
        use_token(r, authorization, next);
        return;
    }
    if (!s) {
        web_fail(r, SHOAL_ERR_AUTH, "you are not logged in; " NEW_LINK);
        return;
    }
    if (signer_has_left(r, s)) {
        web_fail(r, SHOAL_ERR_AUTH, "the node that made your login link has left the swarm; " NEW_LINK);
        return;
    }
    r->cookie = cookie;
    r->csrf = http_arena_copy(&r->arena, s->csrf, strlen(s->csrf));
    r->expires_ms = s->started_ms + WEB_SESSION_MS;
    if (is_from_own_page(r)) {
        web_become(r, s->client_key[0] ? s->client_key : NULL, next);
    } else {
        web_fail(r, SHOAL_ERR_DENIED,
                 "the request comes from another site, or lacks the header X-Shoal-CSRF; reload the page");
    }
}

/* ---- login links ------------------------------------------------------------------------------------------------- */

struct web_login {
    bool offline;
    struct shoal_attestation link;
    char cookie[WEB_SECRET_SIZE];
};

/* Returns false, and sends nothing, unless the status is a fault of the link. */
static bool refuse_link(struct web_request *r, int rc) {
    const char *fault = rc == SHOAL_ERR_INVALID   ? "is incomplete, or is for another address or swarm (see --url)"
                        : rc == SHOAL_ERR_EXPIRED ? "has expired"
                        : rc == SHOAL_ERR_USED_UP ? "was already used"
                                                  : NULL;
    if (fault) {
        web_fail(r, SHOAL_ERR_AUTH, "this login link %s; " NEW_LINK, fault);
    }
    return fault != NULL;
}

/* After a redirect, a browser would withhold the strict cookie if the link was on another site's page. */
static void send_session(struct web_request *r) {
    static const char page[] = "<!doctype html><meta http-equiv=\"refresh\" content=\"0; url=/\"><title>Shoal</title>"
                               "<a href=\"/\">Continue to the dashboard</a>\n";
    const struct web_login *login = r->state;
    set_cookie(r, login->cookie, WEB_SESSION_MS);
    web_send_bytes(r, 200, "text/html; charset=utf-8", page, strlen(page));
}

static void link_recorded(struct web_request *r) {
    const struct web_login *login = r->state;
    const int rc = shoal_wait(r->op);
    if (rc < 0) {
        web_session_end(r->service->sessions, login->cookie);
    }
    if (rc == SHOAL_ERR_PRECONDITION) {
        (void)refuse_link(r, SHOAL_ERR_USED_UP);
    } else if (rc < 0) {
        web_fail(r, SHOAL_ERR_UNAVAILABLE, "the swarm cannot record this login link as used (%s); " NEW_OFFLINE_LINK,
                 shoal_status_text(rc));
    } else if (rc != SHOAL_PENDING) {
        send_session(r);
    }
}

/* The dashboard's own handle writes the record, because the user may have no right to write. */
static void record_link(struct web_request *r) {
    const struct web_login *login = r->state;
    const struct shoal_write_options once = {.size = sizeof(once), .if_absent = true, .ttl_ms = WEB_REMEMBER_MS};
    struct digest id;
    char key[HEX_SIZE(DIGEST_SIZE)];
    digest_of(login->link.text, strlen(login->link.text), &id);
    hex_encode(id.bytes, DIGEST_SIZE, key);
    struct shoal_op *put = shoal_kv_put(r->service->shoal, USED_LINKS_SPACE, key, "", 0, &once);
    web_follow_stream(r, shoal_op_set_timeout(put, RECORD_TIMEOUT_MS), link_recorded);
}

/* The session comes first, so that the limit on a client's sessions also limits its records. */
static void start_session(struct web_request *r) {
    struct web_login *login = r->state;
    const int rc = web_session_start(r->service->sessions, &login->link, sys_wall_ms(), login->cookie);
    if (rc == 0 && login->offline) {
        send_session(r);
    } else if (rc == 0) {
        record_link(r);
    } else if (!refuse_link(r, rc)) {
        web_fail(r, rc, "there have been too many logins; retry in 20 minutes");
    }
}

/* The swarm has no record of an offline link, so it must not work at another node or after a restart. */
static const char *offline_fault(const struct web_service *service, const struct shoal_attestation *link) {
    if (link->client_key || link->signer != service->own_node) {
        return "was not made on the socket that this dashboard uses";
    }
    return link->issued_ms < service->started_ms ? "is from before the dashboard started" : NULL;
}

static void link_verified(struct web_request *r) {
    struct web_login *login = r->state;
    const struct shoal_attestation *a;
    const int rc = shoal_attestation_result(r->op, &a);
    if (refuse_link(r, rc) || !web_has_result(r, rc)) {
        return;
    }
    const char *fault = login->offline ? offline_fault(r->service, a) : NULL;
    if (fault) {
        web_fail(r, SHOAL_ERR_AUTH, "this offline login link %s; " NEW_OFFLINE_LINK, fault);
        return;
    }
    login->link = *a;
    login->link.text = http_arena_printf(&r->arena, "%s", a->text);
    login->link.client_key = a->client_key ? http_arena_printf(&r->arena, "%s", a->client_key) : NULL;
    web_become(r, login->link.client_key, start_session);
}

/* ---- routes ------------------------------------------------------------------------------------------------------ */

/* Programs that check links send HEAD, which must not use one up. */
void web_route_login(struct web_request *r) {
    struct web_login *login = web_new_state(r, sizeof(*login));
    login->offline = web_flag(r, "offline");
    const char *purpose =
        http_arena_printf(&r->arena, "%s%s", login->offline ? WEB_PURPOSE_OFFLINE_LOGIN : WEB_PURPOSE_LOGIN, r->host);
    if (strcmp(r->http->method, "HEAD") == 0) {
        web_fail(r, SHOAL_ERR_AUTH, "a login link needs GET");
    } else if (!r->over) {
        web_follow(r, shoal_verify(r->service->shoal, purpose, web_text(r, "code", "")), link_verified);
    }
}

void web_route_session(struct web_request *r) {
    WEB_SEND(r, json_text("name", r->user->name), json_text("access", shoal_access_name(r->user->access)),
             json_texts("prefixes", r->user->prefixes, r->user->prefix_count), json_bool("local", !r->handle),
             json_text("csrf", r->csrf), json_time("expires", r->expires_ms), json_text("release", shoal_release()));
}

void web_route_logout(struct web_request *r) {
    if (!r->cookie) {
        web_fail(r, SHOAL_ERR_INVALID, "a token has no session; it ends when it expires or its client is revoked");
        return;
    }
    web_session_end(r->service->sessions, r->cookie);
    set_cookie(r, "", 0);
    web_send(r);
}
