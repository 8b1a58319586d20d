/* What a node's directory consists of, and what may be begun with it: an absence is never a beginning.
 *
 *   identity             the node's key; it has this name only since all the rest was there
 *   log, meta, chunks    the environments, see disk.h
 *
 * Until then the key is called after what was begun, which is done again from its beginning, for nothing was promised:
 *
 *   identity.founding    a swarm is being founded here
 *   identity.joining     a node is joining here; its swarm may know the key already, so it is kept
 *
 * Pure: whoever looks at the directory, real or simulated, says what was seen. */
#ifndef SHOAL_PARTS_H
#define SHOAL_PARTS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/port/disk.h"

enum parts_key { PARTS_KEY_NONE, PARTS_KEY_FOUNDING, PARTS_KEY_JOINING, PARTS_KEY_WHOLE, PARTS_KEYS };

struct parts {
    enum parts_key key; /* when there are several, the last of these */
    bool env[DISK_ENVS];
};

enum parts_aim { PARTS_FOUND, PARTS_JOIN, PARTS_START, PARTS_AIMS };

enum parts_verdict {
    PARTS_OPEN,   /* it goes on with what is there */
    PARTS_MAKE,   /* all of it is made */
    PARTS_REMAKE, /* what an unfinished beginning left is removed first, but for the key of a join */
    /* Refused, and nothing is changed: */
    PARTS_NOTHING,   /* to be started, and no node is here */
    PARTS_NO_KEY,    /* stores without the key that they belong to */
    PARTS_LACKING,   /* the log or the state is missing */
    PARTS_UNFOUNDED, /* to be started, and its founding was interrupted */
    PARTS_UNJOINED,  /* to be started, and its join was interrupted */
    PARTS_TAKEN      /* to be founded, and something of a node is here */
};

/*   key        environments     found       join        start
 *   none       none             MAKE        MAKE        NOTHING
 *   none       some             NO_KEY      NO_KEY      NO_KEY
 *   founding   whichever        REMAKE      REMAKE      UNFOUNDED
 *   joining    all              TAKEN       OPEN        UNJOINED
 *   joining    not all          TAKEN       REMAKE      UNJOINED
 *   whole      log and meta     TAKEN       OPEN        OPEN       chunks are made anew, and fetched from the others
 *   whole      not both         TAKEN       LACKING     LACKING */
enum parts_verdict parts_judge(const struct parts *seen, enum parts_aim aim);
/* Exactly one of the log and the state is missing. The other identifies the swarm, whose members can rebuild it. */
bool parts_rebuildable(const struct parts *seen);

/* ---- what the environments say of themselves -------------------------------------------------------------------- */

/* Each holds whose it is, and a number that every start draws anew: the environments of two copies of one directory,
 * made at different times, do not belong together. The log is written first, with both numbers, then the others, then
 * the log again: so a start that was interrupted is told from parts that were mixed. */
struct part_row {
    bool found;
    uint8_t id[32];
    uint64_t generation;
    uint64_t turn; /* the log: what the others are being given, or 0; the others: what the log said before */
};

/* Of an environment's own rows. Absence is a row that was not found, and so is damage. ERR_CORRUPT, ERR_VERSION */
int part_row_get(struct txn *t, struct part_row *out);

#define PARTS_WHY_MAX 384

enum parts_fit {
    PARTS_FIT,
    PARTS_FIT_CHUNKLESS, /* chunks that nobody vouches for: none, or of another copy; what lacks is fetched */
    PARTS_MISFIT
};

/* For a log that lost records: what it said of its generation may be among them. The other two say it instead: whatever
 * else this log is, all that was promised in it is in doubt, and made anew. Where those two do not agree, and the
 * chunks know the log, it is the state that is of another copy. */
void parts_without_log(struct part_row rows[DISK_ENVS]);

/* Whether they belong to this node, and together; the words say what does not, and what can be done. `rows` by
 * environment, `id` from the key. */
enum parts_fit parts_belong(const struct part_row rows[DISK_ENVS], const uint8_t id[32], char why[PARTS_WHY_MAX]);

/* "identity.joining" and the like. NULL for PARTS_KEY_NONE. */
const char *parts_key_name(enum parts_key key);
/* "log", "meta", "chunks" */
const char *parts_env_name(enum disk_env env);

#endif
