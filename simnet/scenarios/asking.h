/* How scenarios ask spaces. A question begins at once, and belongs to the drill. Once something is wrong nothing is
 * asked any more, and questions are over without an answer. */
#ifndef SHOAL_SIM_ASKING_H
#define SHOAL_SIM_ASKING_H

#include "simnet/scenarios/drill.h"
#include "simnet/scenarios/talk.h"

#define ASK_BITS 3
#define ASK_ANSWER_MS 30000
#define ASK_SPACES_MAX 3 /* of one transaction */
#define ASK_TEXT_SIZE 256

struct question {
    struct drill *drill;
    struct talk *talk; /* NULL: it is over */
    enum client_kind kind;
    int status;                 /* of its last answer; ERR_CLOSED: there was none */
    struct space_answer answer; /* the last one */
    uint32_t answers, rows, resets;
    /* The rows so far, as "a=1 -b ", where b was removed; a reset of a watch begins it anew, with "reset ". Of a
     * refusal, its words. */
    char text[ASK_TEXT_SIZE];
    int64_t values[ASK_SPACES_MAX]; /* of the last row of each of the first answers */
    uint64_t created;               /* of the last row */
    struct space_state state;       /* of the first space that was listed */
};

/* A swarm in which leadership has gone where the placement wants it. */
struct drill *ask_drill(struct script *s, uint32_t nodes);
uint32_t ask_group_of(struct drill *d, const char *space);
struct space_text ask_text(const char *text);

struct space_step step_put(const char *key, const char *value, uint64_t lease);
struct space_step step_add(const char *key, int64_t amount);
struct space_step step_of(enum space_done kind, const char *prefix, uint64_t number); /* GET, REMOVE, GRANT, RELEASE */

/* A watch fails the script when its answers do not follow each other without a gap. */
struct question *ask_message(struct drill *d, uint32_t node, const struct client_message *m);
struct question *ask_steps(struct drill *d, uint32_t node, const char *space, uint64_t once,
                           const struct space_step *steps, uint32_t count);
struct question *ask_step(struct drill *d, uint32_t node, const char *space, struct space_step step);
/* One step in each space, all or none. */
struct question *ask_joint(struct drill *d, uint32_t node, const char *const *spaces, const struct space_step *steps,
                           uint32_t count);
struct question *ask_keys(struct drill *d, uint32_t node, const char *space, uint64_t revision);
struct question *ask_watch(struct drill *d, uint32_t node, const char *space, const char *prefix, uint64_t revision);
struct question *ask_renewal(struct drill *d, uint32_t node, const char *space, uint64_t lease);

bool question_over(const struct question *q, uint64_t ms); /* within the time */
/* These wait for its end. */
int question_status(const struct question *q);
uint64_t question_done(const struct question *q); /* its revision; it must not be refused */
/* Its text has to come to be this. */
void question_tells(const struct question *q, const char *text);

/* These wait, and must not be refused. The first two give the revision, which is also the number of a lease. */
uint64_t ask_put(struct drill *d, uint32_t node, const char *space, const char *key, const char *value);
uint64_t ask_lease(struct drill *d, uint32_t node, const char *space, uint64_t lasts_ms); /* with "key=held" */
void ask_removal(struct drill *d, uint32_t node, const char *space); /* of all keys, and then of the space */

#endif
