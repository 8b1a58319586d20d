/* Starts sessions: from a login link, an S3 key or a client's credentials. Once the user is verified, all three run
 * start_session -> [record_link, which uses the link up] -> record_session -> send_session. An offline login writes
 * neither record. */
#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/web/attempts.h"
#include "cli/gateways/web/auth.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/records.h"
#include "cli/gateways/web/s3_user.h"
#include "cli/gateways/web/sessions.h"
#include "crypto/identity.h"
#include "node/system/system.h"

#define RECORD_TIMEOUT_MS 10000
#define NEW_OFFLINE_LINK "run 'shoal web login --offline' on the dashboard's node"
#define BLANKS " \t\r\n"

struct web_login {
    struct web_session session;
    const char *cookie;
    const char *link;      /* NULL for a login with a secret */
    uint32_t present_node; /* For an offline link: the dashboard may have moved to another disk's node. */
};

/* Returns false, and sends nothing, unless the status is a fault of the link. */
static bool refuse_link(struct web_request *r, int rc) {
    const char *fault;
    switch (rc) {
    case SHOAL_ERR_INVALID:
        fault = "is incomplete, or is for another address or swarm (see --url)";
        break;
    case SHOAL_ERR_EXPIRED:
        fault = "has expired";
        break;
    case SHOAL_ERR_USED_UP:
        fault = "was already used";
        break;
    default:
        return false;
    }
    web_fail(r, SHOAL_ERR_AUTH, "this login link %s; " WEB_NEW_LINK, fault);
    return true;
}

/* ---- the session ------------------------------------------------------------------------------------------------ */

/* A link gets a page that refreshes to the dashboard, not an HTTP redirect. After a redirect, a browser would withhold
 * the SameSite=Strict cookie if the link was on another site's page. */
static void send_session(struct web_request *r) {
    static const char page[] = "<!doctype html><meta http-equiv=\"refresh\" content=\"0; url=./\"><title>Shoal</title>"
                               "<a href=\"./\">Continue to the dashboard</a>\n";
    const struct web_login *login = r->state;
    web_set_cookie(r, login->cookie, login->session.expires_ms - login->session.started_ms);
    if (login->link) {
        web_send_bytes(r, 200, "text/html; charset=utf-8", page, strlen(page));
    } else {
        web_send(r);
    }
}

/* Returns whether the write has succeeded. Otherwise it is pending, or the login has failed. */
static bool take_write_result(struct web_request *r) {
    const struct web_login *login = r->state;
    const int rc = shoal_wait(r->op);
    if (rc < 0) {
        web_session_end(r->service->sessions, login->cookie);
    }
    if (rc == SHOAL_ERR_PRECONDITION) {
        (void)refuse_link(r, SHOAL_ERR_USED_UP);
    } else if (rc < 0) {
        web_fail(r, SHOAL_ERR_UNAVAILABLE, "the swarm cannot record this login (%s); " NEW_OFFLINE_LINK,
                 shoal_status_text(rc));
    }
    return rc == 0;
}

static void session_recorded(struct web_request *r) {
    if (take_write_result(r)) {
        send_session(r);
    }
}

static void record_session(struct web_request *r) {
    const struct web_login *login = r->state;
    web_record_add(r, WEB_SESSIONS_SPACE, web_session_key(r, login->cookie),
                   json_pack("{sssI}", "subject", r->subject, "signer", (json_int_t)login->session.signer),
                   session_recorded);
}

static void link_recorded(struct web_request *r) {
    if (take_write_result(r)) {
        record_session(r);
    }
}

/* The dashboard's own handle writes the record, because the user may have no right to write. */
static void record_link(struct web_request *r) {
    const struct web_login *login = r->state;
    const struct shoal_write_options once = {.size = sizeof(once), .if_absent = true, .ttl_ms = WEB_REMEMBER_MS};
    struct digest id;
    char key[HEX_SIZE(DIGEST_SIZE)];
    digest_of(login->link, strlen(login->link), &id);
    hex_encode(id.bytes, DIGEST_SIZE, key);
    struct shoal_op *put = shoal_kv_put(r->service->shoal, WEB_USED_LINKS_SPACE, key, "", 0, &once);
    web_follow_stream(r, shoal_op_set_timeout(put, RECORD_TIMEOUT_MS), link_recorded);
}

/* The session comes first, so that the limit on a subject's new sessions also limits its records. */
static void start_session(struct web_request *r) {
    struct web_login *login = r->state;
    struct web_session *session = &login->session;
    (void)snprintf(session->subject, sizeof(session->subject), "%s", r->subject);
    session->started_ms = session->checked_ms = sys_wall_ms();
    session->expires_ms = session->started_ms + web_session_lifetime_ms(r->subject);
    login->cookie = web_code_new(&r->arena, session->expires_ms);
    const int rc = web_session_add(r->service->sessions, session, login->cookie, login->link, session->started_ms);
    if (rc != 0) {
        if (!refuse_link(r, rc)) {
            web_fail(r, rc, "there have been too many logins; retry in 20 minutes");
        }
        return;
    }

    if (session->offline) {
        send_session(r);
    } else if (login->link) {
        record_link(r);
    } else {
        record_session(r);
    }
}

/* ---- links ------------------------------------------------------------------------------------------------------ */

/* The swarm has no record of an offline link, so it must not work at another node or after a restart. */
static const char *offline_fault(const struct web_service *service, uint32_t present_node,
                                 const struct shoal_attestation *link) {
    const bool is_of_own_node = link->signer == service->own_node || link->signer == present_node;
    if (link->client_key || !is_of_own_node) {
        return "was not made on the socket that this dashboard uses";
    }
    if (link->issued_ms < service->started_ms) {
        return "is from before the dashboard started";
    }
    return NULL;
}

static void link_verified(struct web_request *r) {
    struct web_login *login = r->state;
    const struct shoal_attestation *attestation;
    const int rc = shoal_attestation_result(r->op, &attestation);
    if (refuse_link(r, rc)) {
        return;
    }
    if (!web_has_result(r, rc)) {
        return;
    }

    const char *fault = NULL;
    if (login->session.offline) {
        fault = offline_fault(r->service, login->present_node, attestation);
    }
    if (fault) {
        web_fail(r, SHOAL_ERR_AUTH, "this offline login link %s; " NEW_OFFLINE_LINK, fault);
    } else if (attestation->expires_ms - attestation->issued_ms > WEB_LINK_MS) {
        (void)refuse_link(r, SHOAL_ERR_INVALID);
    } else {
        login->link = http_arena_printf(&r->arena, "%s", attestation->text);
        login->session.signer = attestation->signer;
        web_become(r, attestation->client_key, start_session);
    }
}

static void verify_link(struct web_request *r, const char *kind) {
    const char *purpose = http_arena_printf(&r->arena, "%s%s", kind, r->host);
    web_follow(r, shoal_verify(r->service->shoal, purpose, web_text(r, "code", "")), link_verified);
}

static void present_node_found(struct web_request *r) {
    struct web_login *login = r->state;
    const struct shoal_attestation *attestation;
    const int rc = shoal_attestation_result(r->op, &attestation);
    if (web_has_result(r, rc)) {
        login->present_node = shoal_is_remote(r->service->shoal) ? 0 : attestation->signer;
        verify_link(r, WEB_PURPOSE_OFFLINE_LOGIN);
    }
}

/* Programs that check links send HEAD, which must not use one up. */
void web_route_login(struct web_request *r) {
    struct web_login *login = web_new_state(r, sizeof(*login));
    login->session.offline = web_flag(r, "offline");
    if (strcmp(r->http->method, "HEAD") == 0) {
        web_fail(r, SHOAL_ERR_AUTH, "a login link needs GET");
    }
    if (r->over) {
        return;
    }
    if (login->session.offline) {
        web_follow(r, shoal_attest(r->service->shoal, "web node", 1), present_node_found);
    } else {
        verify_link(r, WEB_PURPOSE_LOGIN);
    }
}

/* ---- secrets ---------------------------------------------------------------------------------------------------- */

/* Returns false after sending an error. */
static bool begin_attempt(struct web_request *r, enum web_attempt_kind kind, const char *name) {
    const uint64_t wait_ms = web_attempt_begin(r->service->attempts, kind, name, shoal_now_ms());
    if (wait_ms > 0) {
        const char *seconds = http_arena_printf(&r->arena, "%" PRIu64, (wait_ms + 999) / 1000);
        http_add_header(r->http, "Retry-After", seconds);
        web_fail_as(r, 429, SHOAL_ERR_BUSY,
                    http_arena_printf(&r->arena, "too many logins have failed; retry in %s s", seconds));
    }
    return wait_ms == 0;
}

/* `key` is NULL if no key has the access key. */
static void check_s3_secret(struct web_request *r, const struct s3_key *key) {
    bool may_try;
    if (key) {
        may_try = begin_attempt(r, WEB_ATTEMPT_KEY, key->name);
    } else {
        may_try = begin_attempt(r, WEB_ATTEMPT_ADDRESS, r->http->client_address);
    }
    if (!may_try) {
        return;
    }

    if (key && web_secrets_equal(key->secret_key, web_text(r, "secret", ""))) {
        web_attempt_forgive(r->service->attempts, WEB_ATTEMPT_KEY, key->name);
        r->subject = web_s3_subject(r, key);
        start_session(r);
    } else {
        web_fail(r, SHOAL_ERR_AUTH, "the access key or the secret key is wrong");
    }
}

static void s3_keys_arrived(struct web_request *r) {
    const struct shoal_key *row;
    bool found = false;
    int rc = 0;
    while (!found && (rc = shoal_key_next(r->op, &row)) == 0) {
        struct s3_key key;
        const bool is_decoded = s3_key_decode(row->value, row->value_size, &key);
        found = is_decoded && strcmp(key.access_key, web_text(r, "access_key", "")) == 0;
        if (found) {
            check_s3_secret(r, &key);
        }
        s3_key_release(&key);
    }

    if (rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_DONE) {
        check_s3_secret(r, NULL);
    } else if (rc < 0) {
        web_fail(r, rc, "the S3 keys cannot be read: %s", shoal_status_text(rc));
    }
}

/* Derives the client's public key. The dashboard keeps no secret key, and dials none of the addresses in the text. */
static bool read_credentials(const char *text, char out_key[HEX_SIZE(IDENTITY_PUBLIC_SIZE)]) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    struct identity identity;
    while (text[0] != '\0' && !http_starts_with(text, "key=")) {
        text += strcspn(text, BLANKS);
        text += strspn(text, BLANKS);
    }

    bool valid = strcspn(text, BLANKS) == strlen("key=") + 2 * sizeof(seed);
    if (valid) {
        valid = http_parse_hex(text + strlen("key="), sizeof(seed), seed);
    }
    if (valid) {
        valid = identity_from_seed(seed, &identity) == 0;
    }
    if (valid) {
        hex_encode(identity.public_key, sizeof(identity.public_key), out_key);
    }
    explicit_bzero(seed, sizeof(seed));
    explicit_bzero(&identity, sizeof(identity));
    return valid;
}

static void client_identified(struct web_request *r) {
    web_attempt_forgive(r->service->attempts, WEB_ATTEMPT_ADDRESS, r->http->client_address);
    if (r->user->monitor) {
        web_fail(r, SHOAL_ERR_DENIED, "client %s is a monitor, which has no pages", r->user->name);
    } else {
        start_session(r);
    }
}

/* Requires JSON, which a page of another site cannot send. It could otherwise log the browser in as its own user. */
static bool may_come_from_own_page(const struct web_request *r) {
    const char *type = web_header(r, "Content-Type");
    return type && http_starts_with(type, "application/json");
}

void web_route_log_in_with_secret(struct web_request *r) {
    const char *access_key = web_text(r, "access_key", "");
    const char *secret = web_text(r, "secret", "");
    char client_key[HEX_SIZE(IDENTITY_PUBLIC_SIZE)];
    (void)web_new_state(r, sizeof(struct web_login));
    if (!may_come_from_own_page(r)) {
        web_fail(r, SHOAL_ERR_INVALID, "a login needs the header 'Content-Type: application/json'");
    }
    if (r->over) {
        return;
    }

    if (access_key[0] != '\0') {
        web_follow(r, shoal_kv_list(r->service->shoal, S3_CONFIG_SPACE, S3_KEY_ROW, NULL), s3_keys_arrived);
    } else if (!read_credentials(secret, client_key)) {
        web_fail(r, SHOAL_ERR_AUTH, "these are not the credentials of a client; 'shoal login --print' prints them");
    } else if (begin_attempt(r, WEB_ATTEMPT_ADDRESS, r->http->client_address)) {
        web_become(r, client_key, client_identified);
    }
}
