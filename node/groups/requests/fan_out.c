/* See fan_out.h. */
#include "node/groups/requests/fan_out.h"

#include "crypto/check.h"

static void fill_lane(struct fan_out *fan, struct fan_lane *lane) {
    while (fan->status == 0 && fan->next < fan->end) {
        *lane = (struct fan_lane){fan, fan->next++};
        if (fan->begin(lane)) {
            fan->running++;
            return;
        }
    }
}

void fan_out_start(struct fan_out *fan) {
    CHECK(fan->running == 0 && fan->status == 0);
    for (uint32_t i = 0; i < FAN_OUT_LANES; i++) {
        fill_lane(fan, &fan->lanes[i]);
    }
    if (fan->running == 0) {
        fan->done(fan, 0);
    }
}

void fan_out_step_done(struct fan_lane *lane, int status) {
    struct fan_out *fan = lane->fan;
    CHECK(fan->running > 0);
    fan->running--;
    if (fan->status == 0) {
        fan->status = status;
    }
    fill_lane(fan, lane);
    if (fan->running == 0) {
        fan->done(fan, fan->status);
    }
}
