/* The options of webhooks, and their posts. Each post runs libcurl on a thread of its own. */
#include "cli/gateways/s3/events/webhook.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/http/handle.h"
#include "cli/curl/libcurl.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/text/secret_text.h"
#include "node/text/text.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define TOKEN_SIZE_MAX 8192
#define HEADER_SIZE (TOKEN_SIZE_MAX + sizeof("Authorization: Bearer "))
#define CONNECT_TIMEOUT_MS 10000L
#define POST_TIMEOUT_MS 60000L

/* ---- options ---------------------------------------------------------------------------------------------------- */

const struct s3_webhook *s3_webhook_find(const struct s3_webhooks *webhooks, const char *name) {
    for (size_t i = 0; i < webhooks->count; i++) {
        if (strcmp(webhooks->list[i].name, name) == 0) {
            return &webhooks->list[i];
        }
    }
    return NULL;
}

/* Reads NAME=VALUE. */
static int read_named(const struct cli_value *v, bool is_url) {
    struct s3_webhooks *all = v->field;
    struct s3_webhook named = {0};
    const size_t size = strspn(v->text, NAME_CHARACTERS);
    if (size == 0 || size > S3_WEBHOOK_NAME_MAX || v->text[size] != '=') {
        return cli_refuse(v->args, "--%s needs %s, with a name of at most %d letters, digits, '.', '-' and '_'",
                          v->option->name, v->option->argument, S3_WEBHOOK_NAME_MAX);
    }

    memcpy(named.name, v->text, size);
    const struct s3_webhook *known = s3_webhook_find(all, named.name);
    size_t index = all->count;
    if (known) {
        index = (size_t)(known - all->list);
    }
    if (index == S3_WEBHOOKS_MAX) {
        return cli_refuse(v->args, "a gateway has at most %d webhooks", S3_WEBHOOKS_MAX);
    }
    if (!known) {
        all->list[all->count++] = named;
    }

    const char *value = v->text + size + 1;
    if (is_url) {
        all->list[index].url = value;
    } else {
        all->list[index].token_path = value;
    }
    return CLI_END;
}

int s3_webhooks_read_url(const struct cli_value *value) {
    return read_named(value, true);
}

int s3_webhooks_read_token_path(const struct cli_value *value) {
    return read_named(value, false);
}

/* As in MinIO, a token with a space includes its scheme. Returns NULL, or the cause of a failure. */
static const char *read_authorization(const char *path, char out[HEADER_SIZE]) {
    struct text text;
    int error = text_load(path, TOKEN_SIZE_MAX, &text);
    if (error != 0) {
        return error == EILSEQ ? "it is not UTF-8; save it as UTF-8" : strerror(error);
    }
    text_trim_lines(&text);
    const char *token = text_trim(text.bytes), *end = token;
    while (*end >= ' ' && *end <= '~') {
        end++;
    }
    const char *cause = secret_text_accident(token);
    if (!cause && (end == token || *end != '\0')) {
        cause = "it must hold one line of ASCII";
    }
    (void)snprintf(out, HEADER_SIZE, "Authorization: %s%s", strchr(token, ' ') ? "" : "Bearer ", token);
    text_release(&text);
    return cause;
}

int s3_webhooks_check(struct cli_args *args, const struct s3_webhooks *webhooks) {
    for (const struct s3_webhook *w = webhooks->list; w < webhooks->list + webhooks->count; w++) {
        char reason[LIBCURL_REASON_SIZE], header[HEADER_SIZE];
        if (!w->url) {
            return cli_refuse(args, "the webhook %s has a token but no URL; add --webhook %s=URL", w->name, w->name);
        }
        if (!libcurl_check_url(w->url, reason)) {
            return cli_refuse(args, "--webhook %s: %s", w->name, reason);
        }
        const char *cause = NULL;
        if (w->token_path) {
            cause = read_authorization(w->token_path, header);
        }
        explicit_bzero(header, sizeof(header));
        if (cause) {
            return cli_refuse(args, "--webhook-token-file %s: cannot read the token's file: %s", w->name, cause);
        }
    }
    return CLI_END;
}

/* ---- posting ---------------------------------------------------------------------------------------------------- */

struct s3_poster {
    uv_async_t finished;
    const struct s3_webhook *webhook;
    s3_post_done *done;
    void *ctx;
    uv_thread_t thread;
    bool has_thread;
    atomic_bool interrupted;
    /* The thread owns the rest while it runs. */
    struct libcurl curl;
    CURL *request;
    char *json;
    char failure[LIBCURL_REASON_SIZE];
};

static size_t discard_body(const char *bytes, size_t size, size_t count, void *ctx) {
    (void)bytes, (void)ctx;
    return size * count;
}

static int is_interrupted(void *ctx, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent) {
    (void)to_receive, (void)received, (void)to_send, (void)sent;
    return atomic_load(&((struct s3_poster *)ctx)->interrupted);
}

/* Returns the first CURLcode other than CURLE_OK, which is 0. */
static int set_options(struct s3_poster *p, struct curl_slist *headers) {
    TRY((int)libcurl_prepare(&p->curl, p->request, p->webhook->url, POST_TIMEOUT_MS));
    TRY((int)p->curl.easy_setopt(p->request, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS));
    TRY((int)p->curl.easy_setopt(p->request, CURLOPT_NOSIGNAL, 1L));
    TRY((int)p->curl.easy_setopt(p->request, CURLOPT_HTTPHEADER, headers));
    TRY((int)p->curl.easy_setopt(p->request, CURLOPT_POSTFIELDS, p->json));
    TRY((int)p->curl.easy_setopt(p->request, CURLOPT_WRITEFUNCTION, discard_body));
    TRY((int)p->curl.easy_setopt(p->request, CURLOPT_XFERINFOFUNCTION, is_interrupted));
    TRY((int)p->curl.easy_setopt(p->request, CURLOPT_XFERINFODATA, p));
    return (int)p->curl.easy_setopt(p->request, CURLOPT_NOPROGRESS, 0L);
}

static CURLcode perform(struct s3_poster *p, struct curl_slist *authorization /* or NULL */) {
    char type[] = "Content-Type: application/json", no_expect[] = "Expect:";
    struct curl_slist headers = {type, &(struct curl_slist){no_expect, authorization}};
    CURLcode rc = (CURLcode)set_options(p, &headers);
    if (rc == CURLE_OK) {
        rc = p->curl.easy_perform(p->request);
    }
    (void)p->curl.easy_setopt(p->request, CURLOPT_HTTPHEADER, NULL);
    return rc;
}

/* The token is read for each post, so it can be replaced without a restart. */
static void post(void *arg) {
    struct s3_poster *p = arg;
    char header[HEADER_SIZE];
    long status = 0;
    const char *cause = NULL;
    CURLcode rc = CURLE_OK;
    if (p->webhook->token_path) {
        cause = read_authorization(p->webhook->token_path, header);
        if (!cause) {
            rc = perform(p, &(struct curl_slist){header, NULL});
        }
    } else {
        rc = perform(p, NULL);
    }
    if (rc == CURLE_OK) {
        rc = p->curl.easy_getinfo(p->request, CURLINFO_RESPONSE_CODE, &status);
    }
    explicit_bzero(header, sizeof(header));

    if (cause) {
        (void)snprintf(p->failure, sizeof(p->failure), "cannot read the token's file: %s", cause);
    } else if (rc != CURLE_OK) {
        (void)snprintf(p->failure, sizeof(p->failure), "%s", p->curl.easy_strerror(rc));
    } else if (status / 100 != 2) {
        (void)snprintf(p->failure, sizeof(p->failure), "HTTP status %ld", status);
    }
    (void)uv_async_send(&p->finished);
}

static void join(struct s3_poster *p) {
    if (p->has_thread) {
        CHECK(uv_thread_join(&p->thread) == 0);
    }
    p->has_thread = false;
    free(p->json);
    p->json = NULL;
}

static void post_finished(uv_async_t *handle) {
    struct s3_poster *p = handle->data;
    join(p);
    p->done(p->ctx, p->failure[0] ? p->failure : NULL);
}

void s3_poster_send(struct s3_poster *p, char *json) {
    CHECK(!p->json);
    p->json = json;
    p->failure[0] = '\0';
    atomic_store(&p->interrupted, false);
    int rc = uv_thread_create(&p->thread, post, p);
    p->has_thread = rc == 0;
    if (rc != 0) {
        (void)snprintf(p->failure, sizeof(p->failure), "cannot start a thread: %s", uv_strerror(rc));
        (void)uv_async_send(&p->finished);
    }
}

void s3_poster_interrupt(struct s3_poster *p) {
    atomic_store(&p->interrupted, true);
}

struct s3_poster *s3_poster_open(uv_loop_t *loop, const struct s3_webhook *webhook, s3_post_done *done, void *ctx) {
    struct s3_poster *p = calloc(1, sizeof(*p));
    CHECK(p);
    CHECK(libcurl_load(&p->curl, p->failure));
    CHECK(uv_async_init(loop, &p->finished, post_finished) == 0);
    p->finished.data = p;
    p->webhook = webhook;
    p->done = done;
    p->ctx = ctx;
    p->request = p->curl.easy_init();
    CHECK(p->request);
    return p;
}

void s3_poster_close(struct s3_poster *p) {
    join(p);
    p->curl.easy_cleanup(p->request);
    uv_close((uv_handle_t *)&p->finished, handle_free_owner);
}
