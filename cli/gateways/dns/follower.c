#include "cli/gateways/dns/follower.h"

#include <stdio.h>
#include <stdlib.h>
#include <uthash.h>

#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define SPACES "service/"
#define LISTING_TIMEOUT_MS 30000
#define LISTING_PAUSE_FACTOR 100 /* A listing visits every arc, so the pause after it grows with its duration. */
#define LISTING_PAUSE_MS_MAX 10000
#define SILENCE_MS_MAX 15000 /* A watch reports its progress every 5 seconds. */
#define EMPTY_MS_MAX 600000  /* until the watch of a service without instances ends */
#define FULL_RETRY_MS 30000

struct followed_service {
    UT_hash_handle hh;
    struct dns_service service;
    struct dns_follower *follower;
    bool is_served;         /* its name is a domain name; otherwise it is kept only to be logged once */
    struct shoal_op *watch; /* or NULL, until `retry_at_ms` */
    uint64_t retry_at_ms;
    uint64_t progress_ms;  /* of the watch */
    uint64_t populated_ms; /* when a listing last showed keys in the space */
    char space[SHOAL_SPACE_NAME_MAX + 1];
};

static void log_outage(struct dns_follower *f, const char *cause) {
    if (!f->has_logged_outage) {
        cli_log("dns: %s; serving the last known lists", cause);
    }
    f->has_logged_outage = true;
}

/* ---- one service ------------------------------------------------------------------------------------------------- */

static void stop_watch(struct followed_service *s, uint64_t pause_ms) {
    shoal_op_free(s->watch);
    s->watch = NULL;
    s->retry_at_ms = shoal_now_ms() + pause_ms;
    s->service.is_stale = true;
}

static void service_remove(struct dns_follower *f, struct followed_service *s) {
    shoal_op_free(s->watch);
    if (s->is_served) {
        dns_service_release(&s->service);
    }
    CHECK(f->services && f->service_count > 0);
    HASH_DEL(f->services, s);
    f->service_count--;
    free(s);
}

static void note_state(struct followed_service *s, const struct shoal_watch_event *event) {
    if (event->kind == SHOAL_WATCH_CUT_OFF) {
        s->service.is_stale = true;
        log_outage(s->follower, "no quorum is reachable");
    } else if (event->kind == SHOAL_WATCH_PROGRESS) {
        s->service.is_stale = false;
        s->progress_ms = shoal_now_ms();
    }
}

static void watch_ready(struct shoal_op *op, void *ctx) {
    struct followed_service *s = ctx;
    const struct shoal_watch_event *event;
    int rc;
    while ((rc = shoal_watch_next(op, &event)) == 0) {
        note_state(s, event);
        rc = dns_service_apply(&s->service, event);
        if (rc == ERR_FULL) {
            cli_error("dns: service %s is not served: it exceeds %d instances, or all services exceed %zu MiB",
                      s->service.name, DNS_INSTANCES_MAX, DNS_ZONE_BYTES_MAX >> 20);
            stop_watch(s, FULL_RETRY_MS);
            return;
        }
        if (rc == ERR_INVALID) {
            cli_error("dns: service %s: leaving out %s, which lacks a state, or an IP address or host name with a port",
                      s->service.name, event->key->key);
        }
    }
    if (rc == SHOAL_ERR_DENIED) {
        cli_error("dns: service %s is no longer served: %s", s->service.name, shoal_op_error(op));
        service_remove(s->follower, s);
    } else if (rc != SHOAL_PENDING) {
        log_outage(s->follower, shoal_op_error(op));
        stop_watch(s, 0);
    }
}

static void start_watch(struct followed_service *s) {
    s->watch = shoal_op_notify(shoal_watch(s->follower->shoal, s->space, "", NULL), watch_ready, s);
    CHECK(s->watch);
}

static struct followed_service *service_add(struct dns_follower *f, const char *space) {
    struct followed_service *s = calloc(1, sizeof(*s));
    CHECK(s);
    (void)snprintf(s->space, sizeof(s->space), "%s", space);
    const char *name = s->space + strlen(SPACES);
    s->follower = f;
    s->is_served = dns_service_init(&s->service, &f->zone, name);
    HASH_ADD_STR(f->services, space, s);
    f->service_count++;
    if (s->is_served) {
        start_watch(s);
    } else {
        cli_error("dns: service %s is not served: each part of a name between dots needs 1 to %d bytes", name,
                  DNS_LABEL_MAX);
    }
    return s;
}

/* ---- finding services -------------------------------------------------------------------------------------------- */

static void note_space(struct dns_follower *f, const struct shoal_space *space) {
    struct followed_service *s;
    if (space->keys == 0 || strncmp(space->name, SPACES, strlen(SPACES)) != 0) {
        return;
    }
    HASH_FIND_STR(f->services, space->name, s);
    if (!s && f->service_count == DNS_SERVICES_MAX) {
        f->has_skipped = true;
        return;
    }
    if (!s) {
        s = service_add(f, space->name);
    }
    s->populated_ms = shoal_now_ms();
}

/* A listing may come from a replica that lags, so it never removes a service whose watch shows instances. */
static void listing_succeeded(struct dns_follower *f, uint64_t now_ms) {
    struct followed_service *s, *next;
    HASH_ITER(hh, f->services, s, next) {
        if (!s->service.instances && now_ms - s->populated_ms > EMPTY_MS_MAX) {
            service_remove(f, s);
        }
    }
    if (f->has_skipped && !f->has_logged_excess) {
        cli_error("dns: only %d services are served; deregister others", DNS_SERVICES_MAX);
    }
    f->has_logged_excess = f->has_skipped;
    f->zone.has_all_services = !f->has_skipped;
    const uint64_t pause_ms = LISTING_PAUSE_FACTOR * (now_ms - f->listing_began_ms);
    f->listing_due_ms = now_ms + MIN(pause_ms, LISTING_PAUSE_MS_MAX);
}

static void spaces_ready(struct shoal_op *op, void *ctx) {
    struct dns_follower *f = ctx;
    const struct shoal_space *space;
    int rc;
    while ((rc = shoal_space_next(op, &space)) == 0) {
        note_space(f, space);
    }
    if (rc == SHOAL_PENDING) {
        return;
    }
    if (rc == SHOAL_DONE) {
        listing_succeeded(f, shoal_now_ms());
    } else if (rc == SHOAL_ERR_AUTH || rc == SHOAL_ERR_DENIED) {
        cli_error("dns: %s", shoal_op_error(op));
        f->error = rc;
    } else {
        log_outage(f, shoal_op_error(op));
    }
    f->has_failed = rc != SHOAL_DONE;
    shoal_op_free(op);
    f->listing = NULL;
}

static void start_listing(struct dns_follower *f) {
    f->listing_began_ms = shoal_now_ms();
    f->has_skipped = false;
    f->listing = shoal_op_notify(shoal_op_set_timeout(shoal_space_list(f->shoal), LISTING_TIMEOUT_MS), spaces_ready, f);
    CHECK(f->listing);
}

/* ---- the follower ------------------------------------------------------------------------------------------------ */

void dns_follower_tick(struct dns_follower *f) {
    const uint64_t now_ms = shoal_now_ms();
    f->is_current = f->zone.has_all_services && f->zone.unloaded_count == 0 && !f->has_failed;
    for (struct followed_service *s = f->services; s; s = s->hh.next) {
        if (!s->is_served) {
            continue;
        }
        if (s->service.is_loaded && now_ms - s->progress_ms > SILENCE_MS_MAX) {
            s->service.is_stale = true;
            log_outage(f, "the node does not respond");
        }
        if (!s->watch && now_ms >= s->retry_at_ms) {
            start_watch(s);
        }
        f->is_current &= !s->service.is_stale;
    }

    if (f->is_current && f->has_logged_outage) {
        cli_log("dns: the lists are current again");
        f->has_logged_outage = false;
    }
    if (!f->listing && now_ms >= f->listing_due_ms) {
        start_listing(f);
    }
}

void dns_follower_init(struct dns_follower *f, struct shoal *shoal) {
    *f = (struct dns_follower){.zone.bytes_max = DNS_ZONE_BYTES_MAX, .shoal = shoal};
}

void dns_follower_release(struct dns_follower *f) {
    struct followed_service *s, *next;
    shoal_op_free(f->listing);
    HASH_ITER(hh, f->services, s, next) {
        service_remove(f, s);
    }
    CHECK(f->zone.bytes == 0);
}
