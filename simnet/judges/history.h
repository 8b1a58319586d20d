/* Records the clients' requests and responses for each file name, and checks that they are linearizable. */
#ifndef SHOAL_HISTORY_H
#define SHOAL_HISTORY_H

#include "simnet/judges/register.h"
#include "simnet/world/user.h"

#define HISTORY_NAMES_MAX 512
#define HISTORY_OPS_MAX 300                          /* Per name. Listings and the final reads may add more. */
#define HISTORY_LATE_US (300 * (uint64_t)SIM_SECOND) /* A request without a response may take effect this late. */
#define HISTORY_STEPS_MAX 20000000                   /* Limit of the search, per name. */

struct history_name {
    char text[USER_NAME_SIZE];
    struct register_op *ops;
    size_t count, capacity;
    uint8_t version[16];    /* The version seen last, or zeros. */
    bool acknowledged;      /* A put has been acknowledged. */
    size_t acknowledged_op; /* Index of the last such put. */
};

struct history {
    struct sim *sim;
    struct history_name names[HISTORY_NAMES_MAX];
    uint32_t name_count;
    uint64_t responded, pending;
};

void history_init(struct history *h, struct sim *s);
void history_release(struct history *h);
uint32_t history_add_name(struct history *h, const char *text);
/* Returns whether the name may get more operations. Longer histories take too long to check. */
bool history_has_space(const struct history *h, uint32_t name);
/* Records the start of a PUT, GET, REMOVE, STAT or RESTORE. Returns its index, for history_return. */
size_t history_call(struct history *h, uint32_t name, const struct user_request *request);
void history_return(struct history *h, uint32_t name, size_t op, const struct user_result *result);
/* Records that the put `op` was acknowledged. */
void history_acknowledge(struct history *h, uint32_t name, size_t op);
/* Returns whether a put of this content may have taken effect at some time. */
bool history_may_have_held(const struct history *h, uint32_t name, uint64_t content);
/* Returns whether a put of this version was acknowledged. */
bool history_stored(const struct history *h, uint32_t name, const uint8_t version[16]);
/*
 * Returns whether the last acknowledged put is certainly the current version, because no other write can have taken
 * effect since it was called.
 */
bool history_is_current(const struct history *h, uint32_t name);
/* Records that a listing showed the name with this version, or omitted it if `version` is NULL. */
void history_listed(struct history *h, uint32_t name, uint64_t call_us, const uint8_t *version);
/* Checks every name. On failure, returns false and describes the first violation in one line. */
bool history_check(const struct history *h, char *message, size_t message_size);

#endif
