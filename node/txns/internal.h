/* Shared by the files of this folder only. */
#ifndef SHOAL_TXNS_INTERNAL_H
#define SHOAL_TXNS_INTERNAL_H

#include <bsd/sys/queue.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/groups/duty.h"
#include "node/txns/txns.h"

#define TXNS_TIMEOUT_MS 20000
#define TXNS_PATIENCE_MS 2000 /* nobody waits longer for an undecided transaction; late.c ends it a little sooner */

struct txns {
    struct txns_params params;
    bool stopped;
    size_t held; /* bytes of the commands under way */
    TAILQ_HEAD(, joint) joints;
    struct duty *late;
};

int late_new(struct txns *t); /* ERR_NOMEM */

#endif
