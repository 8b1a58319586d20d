/* A place in a line, which is what locks, semaphores and elections are made of. A line is a space; whoever stands in it
 * has a key there that goes with a lease of his own. The first ones, as many as the line lets in, have their turn. The
 * revision at which the key came to be is the token: it only rises. */
#ifndef SHOAL_LINE_H
#define SHOAL_LINE_H

#include <sys/types.h>

#include "cli/proc/process.h"
#include "cli/spaces.h"

#define LINE_WHO_MAX 200
#define LINE_PLACES_MAX 1000
#define LINE_OTHERS_MAX 16
/* Keys of its space, in this order: how many it lets in, if more than one; whoever was the last to leave a barrier; the
 * places. */
#define LINE_LIMIT "limit"
#define LINE_PASSED "line-passed"
#define LINE_PLACES "line/"
#define LINE_KEY_SIZE (sizeof(LINE_PLACES) + LINE_UP_SIZE) /* of a place, with its terminator */

struct line {
    struct local local;
    const char *command, *dir;
    const char *others[LINE_OTHERS_MAX]; /* directories of the nodes that are asked when that of `dir` fails */
    uint32_t other_count;
    uint32_t node;     /* that is asked: 0 is that of `dir`, then come the others */
    uint32_t silences; /* questions without an answer since the last renewal */
    bool impatient;    /* the first silence after a renewal is noticed early, also when there is no other node */
    bool first;        /* the line was empty when it was joined */
    char space[SPACE_NAME_MAX + 1];
    char who[LINE_WHO_MAX]; /* for people who look at the line */
    uint64_t lasts_ms;      /* the lease, when nobody renews it */
    uint32_t places;        /* so many have their turn at once; 0: there is only a lease, and no line */
    bool shared;            /* and all that are shared, up to the first that is not */
    bool gathers;           /* nobody has a turn before so many are there; then all of them do: a barrier */
    uint64_t token;         /* 0: in no line */
    uint64_t nonce;         /* of the one who stands there */
    uint64_t until_ms;      /* of process_now_ms: the place is sure until then */
    int interrupt_fd;       /* readable: whatever is asked or waited for gives ERR_ABORTED */
    char error[LOCAL_ERROR_MAX];
};

void line_say_who(struct line *l, const char *as, pid_t process); /* as NULL: this host and the process; 0: this one */

/* What follows gives 0 or an error, with its reason in `error`. ERR_EXPIRED: the place is lost. After other errors
 * another try may help. */

/* Whoever has a place there already, because an answer was lost, say, has that. */
int line_join(struct line *l);
/* A place whose key somebody has removed is lost, too. */
int line_renew(struct line *l);
/* The last client to leave a lock or an election also removes its space. */
int line_leave(struct line *l);
/* Leaves a barrier, and reports whether this party was counted in a group that passed. It may be retried. */
int line_withdraw(struct line *l, bool *ret_passed);
/* Anything else about the same space. */
int line_ask(struct line *l, const struct space_step *steps, uint32_t count, struct space_answer *a,
             struct rows_reader *rows);
/* From now on writers of the file with a lower token are refused. Sets *ret_reset if it had to replace a token that the
 * lock never issued. */
int line_guard(struct line *l, const char *name, bool *ret_reset);
/* Whether a question that ended so is worth asking of the next node. *tries is 0 at first. */
bool line_tries_next(const struct line *l, int status, uint32_t *tries);
void line_close(struct line *l);

/* What was seen of the line. */
struct line_seen {
    bool turn;                      /* it has come */
    uint64_t revision;              /* as of which */
    char before[SPACE_KEY_MAX + 1]; /* who has to go before it can */
    char until[LINE_KEY_SIZE];      /* unless it is "": or anybody between `before` and this key */
};
int line_look(struct line *l, struct line_seen *ret_seen);
/* Until somebody goes who was waited for. */
int line_wait(struct line *l, const struct line_seen *seen);

/* ---- the same questions, for callers that send them by themselves ---- */

#define LINE_JOIN_STEPS 6
struct line_joining {
    struct space_step steps[LINE_JOIN_STEPS];
    char value[LINE_WHO_MAX + 2], mine[32];
};
void line_joining_init(struct line_joining *j, const char *who, bool shared, uint64_t nonce, uint64_t lasts_ms);
/* Reads the answer to those steps. */
bool line_was_empty(struct rows_reader *rows);
/* The place with this token and all before it. The result points into `last`. */
struct space_keys line_up_to(uint64_t token, char last[LINE_KEY_SIZE]);

#endif
