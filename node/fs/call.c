/* The end of a request. */
#include <stdlib.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "node/fs/internal.h"

void fs_call_free(struct fs_call *call) {
    leftover_end(&call->leftover);
    struct fs *fs = call->fs;
    if (call->slot == FS_SLOT_AWAITED) {
        TAILQ_REMOVE(&fs->waiting, call, wait_link);
    }
    TAILQ_REMOVE(&fs->calls, call, link);
    timer_stop(fs->params.timers, &call->timer);
    buf_release(&call->given);
    buf_release(&call->patches);
    free(call);
}

void fs_call_end(struct fs_call *call, int status, const struct fs_response *response) {
    CHECK(call->slot != FS_SLOT_HELD);
    CHECK(status != 0 || response);
    files_stored(call->fs->files, call->given.size);
    if (call->params.done && status != 0) {
        call->params.done(call->params.ctx, status, NULL);
    } else if (call->params.done) {
        struct fs_response reporting = *response;
        uint8_t report[FS_SPACE_REPORT_SIZE];
        fs_space_report(call->fs, call->request.op, report, &reporting);
        call->params.done(call->params.ctx, 0, &reporting);
    }
    fs_call_free(call);
}

static void failure_due(struct timer *timer) {
    struct fs_call *call = CONTAINER(timer, struct fs_call, timer);
    fs_call_end(call, call->status, NULL);
}

void fs_call_fail_soon(struct fs_call *call, int status) {
    CHECK(status != 0);
    call->status = status;
    call->timer.fire = failure_due;
    timer_start(call->fs->params.timers, &call->timer, clock_now_ms(call->fs->params.clock));
}

void fs_reply(struct peers_call *call, const struct fs_response *response) {
    struct buf body;
    buf_init(&body, FS_DATA_MAX);
    schema_encode(&fs_response_schema, response, &body);
    peers_reply(call, body.error, body.bytes, body.error ? 0 : body.size);
    buf_release(&body);
}
