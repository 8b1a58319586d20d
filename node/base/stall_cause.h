/* The causes for which a member that runs does none of its due work. */
#ifndef SHOAL_STALL_CAUSE_H
#define SHOAL_STALL_CAUSE_H

#include "node/base/remedy.h"

/* The numbers are part of the protocol. */
enum stall_cause { STALL_NONE, STALL_HUNG, STALL_DELETED, STALL_LINK, STALL_RESTARTS, STALL_FLAPS, STALL_NO_SPACE };

/* `cause` may be one of a later release. */
static inline struct remedy remedy_of_stall(uint64_t cause, uint32_t node) {
    struct remedy remedy = {.kind = REMEDY_READ_LOG, .nodes = {1, {node}}};
    if (cause == STALL_HUNG) {
        remedy.kind = REMEDY_CHECK_DISK;
    } else if (cause == STALL_NO_SPACE) {
        remedy.kind = REMEDY_FREE_FILE_SYSTEM;
        remedy.text = "log/ and meta/";
    } else if (cause == STALL_LINK || cause == STALL_FLAPS) {
        remedy.kind = REMEDY_CHECK_LINK;
    }
    return remedy;
}

#endif
