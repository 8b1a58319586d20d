/* The names of the states that a node reports for its disk. */
#include "node/base/disk_state.h"

#include "crypto/check.h"

const char *disk_state_name(enum disk_state state) {
    static const char *const names[DISK_STATES_COUNT] = {
#define DISK_STATE_NAME(id, name, meaning) [DISK_##id] = (name),
        DISK_STATES(DISK_STATE_NAME)
#undef DISK_STATE_NAME
    };
    CHECK(state < DISK_STATES_COUNT);
    return names[state];
}
