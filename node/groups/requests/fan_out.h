/* Runs one step for each of a range of numbers, such as all groups, a few at a time. */
#ifndef SHOAL_GROUPS_FAN_OUT_H
#define SHOAL_GROUPS_FAN_OUT_H

#include <stdbool.h>
#include <stdint.h>

#define FAN_OUT_LANES 64

/* The context of a running step. */
struct fan_lane {
    struct fan_out *fan;
    uint32_t number;
};

struct fan_out {
    uint32_t next, end;
    /* Returns false to skip the number. Otherwise fan_out_step_done must follow, after this has returned. */
    bool (*begin)(struct fan_lane *lane);
    /* Gets the first error, after which no step has begun. It may free the fan-out, or start it again. */
    void (*done)(struct fan_out *fan, int status);
    /* These begin as zeros. */
    uint32_t running;
    int status;
    struct fan_lane lanes[FAN_OUT_LANES];
};

void fan_out_start(struct fan_out *fan); /* If all numbers are skipped, `done` precedes the return. */
void fan_out_step_done(struct fan_lane *lane, int status);

#endif
