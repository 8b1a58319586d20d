/* One handle for each logged-in client, so that the nodes enforce that client's rights. */
#include "cli/gateways/web/handles.h"

#include <bsd/sys/queue.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define HANDLES_MAX 128 /* each takes three descriptors */
#define IDLE_MS 10000   /* a node confirms each connected client twice a second */

struct web_handle {
    char key[WEB_KEY_SIZE];
    struct shoal *shoal;
    size_t users;
    uint64_t released_at_ms;
    LIST_ENTRY(web_handle) link;
};

struct web_handles {
    struct shoal *model;
    struct uv_loop_s *loop;
    LIST_HEAD(, web_handle) all;
    size_t count;
};

struct web_handles *web_handles_open(struct shoal *model, struct uv_loop_s *loop) {
    struct web_handles *set = calloc(1, sizeof(*set));
    CHECK(set);
    set->model = model;
    set->loop = loop;
    return set;
}

static void close_unused(struct web_handles *set, uint64_t idle_ms) {
    struct web_handle *h, *next;
    LIST_FOREACH_SAFE(h, &set->all, link, next) {
        if (h->users == 0 && shoal_now_ms() - h->released_at_ms >= idle_ms) {
            LIST_REMOVE(h, link);
            set->count--;
            shoal_close(h->shoal);
            free(h);
        }
    }
}

void web_handles_sweep(struct web_handles *set) {
    close_unused(set, set->count > HANDLES_MAX / 2 ? 0 : IDLE_MS);
}

void web_handles_close(struct web_handles *set) {
    close_unused(set, 0);
    CHECK(set->count == 0);
    free(set);
}

static int handle_open(struct web_handles *set, const char *key, struct web_handle **ret_handle) {
    struct shoal *s = NULL;
    if (set->count >= HANDLES_MAX) {
        return SHOAL_ERR_BUSY;
    }
    int rc = shoal_open_like(set->model, key, &s);
    if (rc == 0) {
        rc = shoal_set_encryption(s, SHOAL_ENCRYPTION_SSE_WRITES);
    }
    if (rc == 0) {
        rc = shoal_attach_uv(s, set->loop);
    }
    if (rc != 0) {
        shoal_close(s);
        return rc;
    }

    shoal_keep_history(s, true);
    struct web_handle *h = calloc(1, sizeof(*h));
    CHECK(h);
    (void)snprintf(h->key, sizeof(h->key), "%s", key);
    h->shoal = s;
    LIST_INSERT_HEAD(&set->all, h, link);
    set->count++;
    *ret_handle = h;
    return 0;
}

int web_handle_acquire(struct web_handles *set, const char *key, struct web_handle **ret_handle) {
    struct web_handle *h = LIST_FIRST(&set->all);
    while (h && strcmp(h->key, key) != 0) {
        h = LIST_NEXT(h, link);
    }
    if (!h) {
        TRY(handle_open(set, key, &h));
    }
    h->users++;
    *ret_handle = h;
    return 0;
}

struct shoal *web_handle_shoal(const struct web_handle *h) {
    return h->shoal;
}

void web_handle_release(struct web_handle *h) {
    if (h) {
        CHECK(h->users > 0);
        h->users--;
        h->released_at_ms = shoal_now_ms();
    }
}
