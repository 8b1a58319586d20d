/* The planned stop of a gateway's process (I24).
 *
 *   SERVING ──SIGINT, SIGTERM──▶ ANNOUNCING ──the notice has passed──▶ DRAINING ──idle, or the limit──▶ uv_stop
 *
 * A second signal stops the loop at once. SIGHUP reopens the logs. */
#ifndef SHOAL_GATEWAY_STOP_H
#define SHOAL_GATEWAY_STOP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

#define GATEWAY_STOP_LIMIT_MS 30000
#define GATEWAY_NODE_WAIT_MS 10000 /* for shoal_set_gateway */

struct gateway_stop_options {
    uint64_t limit_ms;          /* from the signal */
    void (*drain)(void *ctx);   /* Stops taking requests. */
    bool (*is_idle)(void *ctx); /* Polled after `drain`. */
    void *ctx;
};

enum gateway_stop_state { GATEWAY_SERVING, GATEWAY_ANNOUNCING, GATEWAY_DRAINING };

/* Its members are private to this folder. */
struct gateway_stop {
    struct gateway_stop_options options;
    uv_signal_t interrupt, terminate, hangup;
    uv_timer_t timer;
    uint64_t stop_at_ms;
    _Atomic enum gateway_stop_state state;
    atomic_uint stranded_count;          /* of its handles (last_node.h) */
    _Atomic uint64_t monitored_until_ms; /* by shoal_now_ms */
};

void gateway_stop_open(struct gateway_stop *stop, uv_loop_t *loop, const struct gateway_stop_options *options);
/* Run the loop once more afterwards. */
void gateway_stop_close(struct gateway_stop *stop);

/* Any thread may call the rest. */

/* Whether the gateway or its last node is stopping, so that a health route must fail. */
bool gateway_is_leaving(const struct gateway_stop *stop);
/* Records a request for a health route: a proxy depends on it, and needs time to see it fail. */
void gateway_note_health_check(struct gateway_stop *stop);
/* How long new requests must still be served after the health route has begun to fail. */
uint64_t gateway_notice_ms(const struct gateway_stop *stop);

#endif
