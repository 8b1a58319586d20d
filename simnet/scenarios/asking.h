/*
 * Requests on spaces, for scenarios. Each ask_* function sends its request at once, on a new connection. The drill owns
 * the resulting `struct question`. Once the script has failed, nothing is sent and requests end without a response.
 */
#ifndef SHOAL_SIM_ASKING_H
#define SHOAL_SIM_ASKING_H

#include "simnet/scenarios/drill.h"
#include "simnet/scenarios/talk.h"

#define ASK_BITS 3
#define ASK_ANSWER_MS 30000
#define ASK_SPACES_MAX 3 /* Most spaces in one transaction. */
#define ASK_TEXT_SIZE 256

struct question {
    struct drill *drill;
    struct talk *talk; /* NULL once the request has ended. */
    enum client_kind kind;
    int status;                 /* Of the last response, or ERR_CLOSED if there was none. */
    struct space_answer answer; /* The last response. */
    uint32_t answers, rows, resets;
    /*
     * The rows received so far, as "a=1 -b ", where "-b" is a removal. A watch reset restarts the text with "reset ".
     * After an error, this is the error message.
     */
    char text[ASK_TEXT_SIZE];
    int64_t values[ASK_SPACES_MAX]; /* The last row's value in each of the first responses. */
    uint64_t created;               /* Creation revision of the last row. */
    struct space_state state;       /* Of the first space in a listing. */
};

/* Creates a swarm, and waits until the leaders have moved to their preferred nodes. */
struct drill *ask_drill(struct script *s, uint32_t nodes);
uint32_t ask_group_of(struct drill *d, const char *space);
struct space_text ask_text(const char *text);

struct space_step step_put(const char *key, const char *value, uint64_t lease);
struct space_step step_add(const char *key, int64_t amount);
/* GET, REMOVE, GRANT or RELEASE. */
struct space_step step_of(enum space_done kind, const char *prefix, uint64_t number);

/* Sends any request. A watch fails the script if there is a gap between its responses. */
struct question *ask_message(struct drill *d, uint32_t node, const struct client_message *m);
struct question *ask_steps(struct drill *d, uint32_t node, const char *space, uint64_t once,
                           const struct space_step *steps, uint32_t count);
struct question *ask_step(struct drill *d, uint32_t node, const char *space, struct space_step step);
/* Sends a cross-space transaction with one step in each space. */
struct question *ask_joint(struct drill *d, uint32_t node, const char *const *spaces, const struct space_step *steps,
                           uint32_t count);
struct question *ask_keys(struct drill *d, uint32_t node, const char *space, uint64_t revision);
struct question *ask_watch(struct drill *d, uint32_t node, const char *space, const char *prefix, uint64_t revision);
struct question *ask_renewal(struct drill *d, uint32_t node, const char *space, uint64_t lease);

bool question_over(const struct question *q, uint64_t ms); /* Waits at most `ms`. */
/* These wait for the request to end. question_done requires success, and returns the revision. */
int question_status(const struct question *q);
uint64_t question_done(const struct question *q);
/* Fails the script unless q->text becomes `text` in time. */
void question_tells(const struct question *q, const char *text);

/* These wait for the response and require success. The first two return the revision, which is also the lease's id. */
uint64_t ask_put(struct drill *d, uint32_t node, const char *space, const char *key, const char *value);
uint64_t ask_lease(struct drill *d, uint32_t node, const char *space, uint64_t lasts_ms); /* Attaches "key=held". */
void ask_removal(struct drill *d, uint32_t node, const char *space); /* Removes all keys, then the space. */

#endif
