#include "cli/lock.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <bsd/stdlib.h>

#include <unistd.h>

#include "crypto/errors.h"

#define MINE "mine/" /* prefix of a second key of the lease, by which a retry finds its slot */
#define SHARED 's'
#define ALONE 'x'
#define SLOT_KEYS 2      /* the slot and the key below MINE */
#define STEP_OF_FIRST 1  /* the joining step that reads the first slot */
#define PATIENCE_SHARE 6 /* a request fails over after this fraction of the lease, */
#define PATIENCE_MS 2000 /* or after this time */
#define DOUBLINGS_MAX 3  /* of the timeout, once for each round in which all nodes were too slow */
#define BARRIER_RACES_MAX 10000
#define BARRIER_CHECKED_MAX (SPACE_STEPS_MAX - 2)
#define ROUNDS 3 /* over all nodes, for a request without a deadline */

void lock_set_holder(struct lock *l, const char *as, pid_t process) {
    char host[LOCK_WHO_MAX / 2] = "";
    (void)gethostname(host, sizeof(host) - 1);
    (void)snprintf(l->who, sizeof(l->who), as ? "%s" : "%s, process %ld", as ? as : host,
                   (long)(process ? process : getpid()));
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static bool is_of_node(int status) {
    return status == ERR_UNSURE || cli_exit_of(status) == CLI_UNAVAILABLE;
}

bool lock_tries_next(const struct lock *l, int status, uint32_t *tries) {
    return is_of_node(status) && (l->other_count > 0 || l->impatient) && ++*tries < ROUNDS * (l->other_count + 1);
}

/* After a failure of the node, the next request goes to the next node. */
static int fail(struct lock *l, int rc) {
    (void)snprintf(l->error, sizeof(l->error), "%s", l->local.error);
    l->silences += rc == ERR_TIMEOUT || rc == ERR_UNSURE;
    if (is_of_node(rc)) {
        lock_close(l);
        l->node = (l->node + 1) % (l->other_count + 1);
    }
    return rc;
}

static int patience_ms(const struct lock *l) {
    uint64_t ms = l->lasts_ms / PATIENCE_SHARE < PATIENCE_MS ? l->lasts_ms / PATIENCE_SHARE : PATIENCE_MS;
    uint32_t rounds = l->silences / (l->other_count + 1);
    bool gives_up = l->other_count > 0 || (l->impatient && l->token != 0 && l->silences == 0);
    return gives_up ? (int)(ms << (rounds < DOUBLINGS_MAX ? rounds : DOUBLINGS_MAX)) : 0;
}

static int reach(struct lock *l) {
    int rc = 0;
    if (!local_usable(&l->local)) {
        lock_close(l);
        rc = local_open(&l->local, l->command, l->node > 0 ? l->others[l->node - 1] : l->dir, l->interrupt_fd);
    }
    l->local.patience_ms = patience_ms(l);
    return rc;
}

void lock_close(struct lock *l) {
    if (l->local.fd >= 0) {
        local_close(&l->local);
        l->local.fd = -1;
    }
}

int lock_transact(struct lock *l, const struct space_step *steps, uint32_t count, struct space_answer *a,
                  struct rows_reader *rows) {
    int rc = reach(l);
    rc = rc ? rc : spaces_ask(&l->local, l->space, steps, count, a, rows);
    return rc ? fail(l, rc) : 0;
}

int lock_guard(struct lock *l, const char *name) {
    struct client_message answer;
    struct client_message m = {.kind = CLIENT_GUARD, .u.put = {.name = client_text_of(name), .fence.token = l->token}};
    space_id_of(space_text_of(l->space), &m.u.put.fence.lock);
    int rc = reach(l);
    rc = rc ? rc : local_send(&l->local, &m);
    rc = rc < 0 ? rc : local_expect(&l->local, CLIENT_RESULT, &answer, NULL);
    return rc ? fail(l, rc) : 0;
}

static const char *key_of(uint64_t token, char key[LOCK_KEY_SIZE]) {
    (void)snprintf(key, LOCK_KEY_SIZE, LOCK_SLOTS "%016" PRIx64, token);
    return key;
}

struct space_keys lock_keys_up_to(uint64_t token, char last[LOCK_KEY_SIZE]) {
    return (struct space_keys){
        .span = SPACE_UNTIL, .key = space_text_of(LOCK_SLOTS), .last = space_text_of(key_of(token + 1, last))};
}

/* Resumes the slot of an earlier attempt. */
static int take_again(struct lock *l, struct rows_reader *rows) {
    struct space_row row;
    if (rows_next(rows, &row) != 0) {
        return ERR_EXPIRED;
    }
    l->token = row.created;
    return lock_renew(l);
}

void lock_joining_init(struct lock_joining *j, const char *who, bool shared, uint64_t nonce, uint64_t lasts_ms) {
    (void)snprintf(j->value, sizeof(j->value), "%c%s", shared ? SHARED : ALONE, who);
    (void)snprintf(j->mine, sizeof(j->mine), MINE "%016" PRIx64, nonce);
    const struct space_step steps[LOCK_JOIN_STEPS] = {
        {.kind = SPACE_IF_CREATED, .keys.key = space_text_of(j->mine)},
        {.when = SPACE_THEN,
         .kind = SPACE_GET,
         .keys = {.span = SPACE_PREFIX, .key = space_text_of(LOCK_SLOTS)},
         .number = 1},
        {.when = SPACE_THEN, .kind = SPACE_GRANT, .keys.span = SPACE_PREFIX, .number = lasts_ms},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = space_text_of(j->mine), .number = LEASE_NEW},
        {.when = SPACE_THEN,
         .kind = SPACE_LINE_UP,
         .keys.key = space_text_of(LOCK_SLOTS),
         .value = space_bytes_of(j->value),
         .number = LEASE_NEW},
        {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = space_text_of(j->mine)}};
    memcpy(j->steps, steps, sizeof(steps));
}

bool lock_was_empty(struct rows_reader *rows) {
    struct space_row row;
    return rows_next(rows, &row) == 0 && row.step > STEP_OF_FIRST;
}

int lock_join(struct lock *l) {
    struct lock_joining j;
    struct space_answer a;
    struct rows_reader rows;
    uint64_t sent_ms = process_now_ms();
    if (l->nonce == 0) {
        arc4random_buf(&l->nonce, sizeof(l->nonce));
    }
    lock_joining_init(&j, l->who, l->shared, l->nonce, l->lasts_ms);
    int rc = lock_transact(l, j.steps, LOCK_JOIN_STEPS, &a, &rows);
    l->first = rc == 0 && a.held && lock_was_empty(&rows);
    if (rc != 0 || !a.held) {
        return rc ? rc : take_again(l, &rows);
    }
    l->token = a.revision;
    l->until_ms = sent_ms + l->lasts_ms;
    return 0;
}

int lock_renew(struct lock *l) {
    char key[LOCK_KEY_SIZE];
    uint64_t sent_ms = process_now_ms();
    int rc = reach(l);
    rc = rc ? rc : spaces_renew_lease(&l->local, l->space, l->token);
    if (rc == 0 && l->slots > 0) {
        rc = spaces_check_leased(&l->local, l->space, key_of(l->token, key), l->token);
    }
    if (rc == ERR_NOT_FOUND) {
        l->nonce = 0; /* or joining again would find a lease without a slot */
        rc = ERR_EXPIRED;
    }
    if (rc == 0) {
        l->silences = 0;
        l->until_ms = sent_ms + l->lasts_ms;
    }
    return rc ? fail(l, rc) : 0;
}

int lock_leave(struct lock *l) {
    const struct space_step steps[] = {
        {.when = SPACE_THEN, .kind = SPACE_RELEASE, .keys.span = SPACE_PREFIX, .number = l->token},
        {.when = SPACE_THEN, .kind = SPACE_GET, .keys = {.span = SPACE_PREFIX, .key = {"", 0}}, .number = SLOT_KEYS}};
    struct space_answer a;
    struct rows_reader rows;
    struct space_row row;
    const bool removes = strncmp(l->space, LOCK_SPACES, strlen(LOCK_SPACES)) == 0;
    int rc = lock_transact(l, steps, removes ? 2 : 1, &a, &rows);
    if (rc != 0) {
        return rc;
    }
    l->token = 0;
    if (rows_next(&rows, &row) != 0 || row.step != 0 || (l->slots > 0 && a.changes < SLOT_KEYS)) {
        return ERR_EXPIRED;
    }
    if (removes && !a.more) { /* waiting would add a third commit to every uncontended lock */
        (void)spaces_send_removal(&l->local, l->space);
        lock_close(l);
    }
    return 0;
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

struct looking {
    const struct lock *lock;
    uint32_t before;                  /* clients ahead of this one */
    bool found, alone;                /* alone: one of those is exclusive */
    char *last;                       /* the key of the last exclusive one */
    uint64_t nearest[LOCK_SLOTS_MAX]; /* a ring: the tokens of the last `slots` of them */
};

static int look_at(void *ctx, const struct space_row *row) {
    struct looking *k = ctx;
    const struct lock *l = k->lock;
    if (row->created == l->token) {
        k->found = true;
        return ERR_EXISTS; /* later slots do not matter */
    }
    bool shares = l->shared && row->value.size > 0 && row->value.bytes[0] == SHARED;
    k->alone = k->alone || !shares;
    if (!shares) {
        memcpy(k->last, row->key.bytes, row->key.size);
        k->last[row->key.size] = '\0';
    }
    k->nearest[k->before++ % l->slots] = row->created;
    return 0;
}

/* The parties that arrived after the last group passed a barrier. */
struct gathering {
    const struct lock *lock;
    uint64_t passed, passed_changed;
    uint64_t last;                        /* the token that completes the next group; 0 if it is incomplete */
    uint64_t tokens[BARRIER_CHECKED_MAX]; /* of the first parties that wait */
    uint32_t count;
    bool found;
};

static int count_place(void *ctx, const struct space_row *row) {
    struct gathering *g = ctx;
    if (row->key.size == strlen(LOCK_PASSED) && memcmp(row->key.bytes, LOCK_PASSED, row->key.size) == 0) {
        g->passed = spaces_number(row);
        g->passed_changed = row->changed;
        return 0;
    }
    g->found = g->found || row->created == g->lock->token;
    if (row->created > g->passed && g->count < BARRIER_CHECKED_MAX) {
        g->tokens[g->count] = row->created;
    }
    if (row->created > g->passed && ++g->count == g->lock->slots) {
        g->last = row->created;
    }
    return 0;
}

/* Reads the barrier as of a revision; 0 is the current one. */
static int read_barrier(struct lock *l, uint64_t revision, struct gathering *out, struct space_answer *ret_answer) {
    const struct spaces_read r = {.space = l->space,
                                  .keys = {.span = SPACE_PREFIX, .key = space_text_of("line")},
                                  .revision = revision,
                                  .each = count_place,
                                  .ctx = out};
    *out = (struct gathering){.lock = l};
    int rc = reach(l);
    rc = rc ? rc : spaces_read_all(&l->local, &r, ret_answer);
    return rc ? fail(l, rc) : 0;
}

/* A party that has left was counted only if its key existed just before the change that let its token pass. */
static int was_counted(struct lock *l, struct gathering g, bool *ret_counted) {
    struct space_answer a;
    int rc = 0;
    while (rc == 0 && !g.found && g.passed >= l->token) {
        rc = read_barrier(l, g.passed_changed - 1, &g, &a);
    }
    *ret_counted = rc == 0 && g.found;
    return rc;
}

/* Passing and withdrawing both change LOCK_PASSED on the condition that it is unchanged, so only one of them wins. */
static int swap_passed(struct lock *l, const struct gathering *g, bool withdraws, bool *ret_swapped) {
    struct space_answer a;
    struct rows_reader rows;
    char value[24], keys[BARRIER_CHECKED_MAX][LOCK_KEY_SIZE];
    (void)snprintf(value, sizeof(value), "%" PRIu64, withdraws ? g->passed : g->last);
    struct space_step steps[SPACE_STEPS_MAX] = {
        {.kind = SPACE_IF_CHANGED, .keys.key = space_text_of(LOCK_PASSED), .number = g->passed_changed},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = space_text_of(LOCK_PASSED), .value = space_bytes_of(value)},
        {.when = SPACE_THEN, .kind = SPACE_RELEASE, .keys.span = SPACE_PREFIX, .number = l->token}};
    uint32_t count = withdraws ? 3 : 2;
    /* An expired lease, or a party of release 0.1.0, leaves without changing LOCK_PASSED. */
    for (uint32_t i = 0; !withdraws && i < l->slots && i < BARRIER_CHECKED_MAX; i++) {
        steps[count++] = (struct space_step){
            .kind = SPACE_IF_CREATED, .keys.key = space_text_of(key_of(g->tokens[i], keys[i])), .number = g->tokens[i]};
    }
    int rc = lock_transact(l, steps, count, &a, &rows);
    *ret_swapped = rc == 0 && a.held;
    return rc;
}

/* The first party to see a complete group records that for all its members. */
static int look_at_barrier(struct lock *l, struct lock_seen *ret_seen) {
    for (int race = 0; race < BARRIER_RACES_MAX; race++) {
        struct gathering g;
        struct space_answer a = {0};
        bool swapped = false;
        int rc = read_barrier(l, 0, &g, &a);
        *ret_seen = (struct lock_seen){.revision = a.revision, .before = LOCK_PASSED, .granted = g.passed >= l->token};
        if (rc != 0 || !g.found || ret_seen->granted || g.last == 0) {
            return rc ? rc : g.found ? 0 : ERR_EXPIRED;
        }
        rc = swap_passed(l, &g, false, &swapped);
        ret_seen->granted = swapped && g.last >= l->token;
        if (rc != 0 || ret_seen->granted) {
            return rc;
        }
    }
    return ERR_BUSY;
}

int lock_withdraw(struct lock *l, bool *ret_passed) {
    bool swapped = false;
    *ret_passed = false;
    for (int race = 0; race < BARRIER_RACES_MAX && !swapped; race++) {
        struct gathering g;
        struct space_answer a;
        int rc = read_barrier(l, 0, &g, &a);
        if (rc == 0 && g.passed >= l->token) {
            return was_counted(l, g, ret_passed);
        }
        rc = rc ? rc : swap_passed(l, &g, true, &swapped);
        if (rc != 0) {
            return rc;
        }
    }
    return swapped ? 0 : ERR_BUSY;
}

int lock_look(struct lock *l, struct lock_seen *ret_seen) {
    if (l->is_barrier) {
        return look_at_barrier(l, ret_seen);
    }
    struct looking k = {.lock = l, .last = ret_seen->before};
    char last[LOCK_KEY_SIZE];
    struct space_answer a = {0};
    const struct spaces_read r = {
        .space = l->space, .keys = lock_keys_up_to(l->token, last), .each = look_at, .ctx = &k};
    *ret_seen = (struct lock_seen){0};
    int rc = reach(l);
    rc = rc ? rc : spaces_read_all(&l->local, &r, &a);
    ret_seen->revision = a.revision;
    if (rc != 0 && !k.found) {
        return fail(l, rc);
    }
    /* The lock cannot be granted while the nearest `slots` are all there. A release thus wakes at most that many. */
    if (l->slots > 1) {
        (void)key_of(k.nearest[k.before % l->slots], ret_seen->before);
        (void)key_of(l->token, ret_seen->until);
    }
    ret_seen->granted = k.before < l->slots || !k.alone;
    return k.found ? 0 : ERR_EXPIRED;
}

/* A listing means that the history since the last reading is gone, so the queue must be read again. */
static bool somebody_went(const struct lock *l, const struct space_answer *a, struct rows_reader *rows) {
    struct space_row row;
    bool went = a->held;
    while (rows_next(rows, &row) == 0) {
        went = went || row.version == 0 || l->is_barrier;
    }
    return went;
}

int lock_wait(struct lock *l, const struct lock_seen *seen) {
    const struct client_message m = {.kind = CLIENT_WATCH,
                                     .u.space = {.name = space_text_of(l->space),
                                                 .keys = {.span = seen->until[0] ? SPACE_UNTIL : SPACE_ONE,
                                                          .key = space_text_of(seen->before),
                                                          .last = space_text_of(seen->until)},
                                                 .revision = seen->revision}};
    struct client_message answer;
    struct rows_reader rows;
    bool went = false;
    lock_close(l); /* a watch needs a connection of its own */
    int rc = reach(l);
    rc = rc ? rc : local_send(&l->local, &m);
    l->local.silence_ms = INT_MAX;
    while (rc >= 0 && !went) {
        rc = local_expect(&l->local, CLIENT_CHANGES, &answer, &rows);
        went = rc == 0 && answer.u.answer.status == 0 && somebody_went(l, &answer.u.answer, &rows);
    }
    rc = rc < 0 ? fail(l, rc) : 0;
    lock_close(l);
    return rc;
}
