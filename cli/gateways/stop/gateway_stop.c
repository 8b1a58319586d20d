#include "cli/gateways/stop/gateway_stop.h"

#include <signal.h>

#include "cli/lib/shoal.h"
#include "cli/proc/notify.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "node/system/process.h"

#define NOTICE_MS 2000
#define MONITORED_MS 10000 /* after a health check */
#define POLL_MS 20

bool gateway_is_leaving(const struct gateway_stop *stop) {
    return stop->state != GATEWAY_SERVING || stop->stranded_count > 0;
}

void gateway_note_health_check(struct gateway_stop *stop) {
    stop->monitored_until_ms = shoal_now_ms() + MONITORED_MS;
}

uint64_t gateway_notice_ms(const struct gateway_stop *stop) {
    return shoal_now_ms() < stop->monitored_until_ms ? NOTICE_MS : 0;
}

static void poll_due(uv_timer_t *timer) {
    const struct gateway_stop *stop = timer->data;
    if (stop->options.is_idle(stop->options.ctx) || uv_now(timer->loop) >= stop->stop_at_ms) {
        uv_stop(timer->loop);
    }
}

static void notice_passed(uv_timer_t *timer) {
    struct gateway_stop *stop = timer->data;
    CHECK(stop->state == GATEWAY_ANNOUNCING);
    stop->state = GATEWAY_DRAINING;
    stop->options.drain(stop->options.ctx);
    (void)uv_timer_start(timer, poll_due, POLL_MS, POLL_MS);
}

static void signal_received(uv_signal_t *handle, int number) {
    struct gateway_stop *stop = handle->data;
    (void)number;
    if (stop->state != GATEWAY_SERVING) {
        uv_stop(handle->loop);
        return;
    }
    stop->state = GATEWAY_ANNOUNCING;
    stop->stop_at_ms = uv_now(handle->loop) + stop->options.limit_ms;
    notify("STOPPING=1");
    (void)uv_timer_start(&stop->timer, notice_passed, gateway_notice_ms(stop), 0);
}

static void hangup_received(uv_signal_t *handle, int number) {
    (void)handle, (void)number;
    cli_logs_reopen();
}

void gateway_stop_open(struct gateway_stop *stop, uv_loop_t *loop, const struct gateway_stop_options *options) {
    *stop = (struct gateway_stop){.options = *options};
    CHECK(uv_signal_init(loop, &stop->interrupt) == 0);
    CHECK(uv_signal_init(loop, &stop->terminate) == 0);
    CHECK(uv_signal_init(loop, &stop->hangup) == 0);
    CHECK(uv_timer_init(loop, &stop->timer) == 0);
    stop->interrupt.data = stop->terminate.data = stop->timer.data = stop;
    CHECK(uv_signal_start(&stop->interrupt, signal_received, SIGINT) == 0);
    CHECK(uv_signal_start(&stop->terminate, signal_received, sys_stop_signal()) == 0);
    CHECK(uv_signal_start(&stop->hangup, hangup_received, SIGHUP) == 0);
}

void gateway_stop_close(struct gateway_stop *stop) {
    uv_close((uv_handle_t *)&stop->interrupt, NULL);
    uv_close((uv_handle_t *)&stop->terminate, NULL);
    uv_close((uv_handle_t *)&stop->hangup, NULL);
    uv_close((uv_handle_t *)&stop->timer, NULL);
}
