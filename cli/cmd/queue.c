/* shoal queue: values that are handed out one by one, in the order in which they came.
 *
 * Who works on one has a key beside it that goes with his lease: the value stays where it is until the work is done,
 * and is free again when he falls silent. How often it was handed out is counted beside it, too; one that nobody can do
 * is put aside. */
#include <errno.h>
#include <inttypes.h>

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "cli/coord/lock_run.h"
#include "cli/term/verb_options.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/base/container.h"

#define QUEUES "queue"
#define ITEMS "item/"
#define TAKEN "taken/"
#define TRIED "tried/"
#define FAILED "failed/"
#define RESERVE "reserve" /* room that only those get who work: a full queue can be emptied */
#define RESERVE_BYTES (16 * 1024)
#define RACES 100 /* that somebody else may win */
#define TAKEN_MAX (1024 * 1024)
#define LASTS_MS 15000
#define PAUSE_MS 1000 /* of a worker after a failure */
#define RECONNECT_MS 250
#define TRIES 5
#define TRIES_MAX 1000000

enum {
    OPTION_JSON = 256,
    OPTION_FAILED,
    OPTION_TTL,
    OPTION_TRIES,
    OPTION_ID,
    OPTION_WAIT,
    OPTION_DELAY,
    OPTION_GRACE,
    OPTION_BACKGROUND
};

/* What stands behind item/, taken/, tried/ and failed/ of the same value. */
struct queue_place {
    char bytes[LINE_UP_SIZE];
};

struct queue {
    struct cli_args args;
    struct local local;
    struct lock lock; /* the lease of who works on it */
    const char *id;   /* of what is pushed; NULL: none */
    bool json, any, failed;
    uint64_t tries_max, tries;
    uint64_t wait_ms, delay_ms, grace_ms;
    uint64_t looked; /* the revision at which look() began; 0 if the space did not exist */
    enum supervisor_background background;
    uint32_t given;   /* options */
    struct buf taken; /* places */
    struct queue_place place;
    uint8_t value[SPACE_VALUE_MAX + 1];
    size_t value_size;
    uint64_t changed;
};

static const char *items_of(const struct queue *q) {
    return q->failed ? FAILED : ITEMS;
}

/* ---- in ---------------------------------------------------------------------------------------------------------- */

static int queue_push(struct queue *q) {
    const char *given = q->args.operand_count > 2 ? q->args.operands[2] : "-";
    static const uint8_t reserve[RESERVE_BYTES];
    struct space_step step = {.when = SPACE_THEN, .kind = SPACE_LINE_UP, .keys.key = space_text_of(ITEMS)};
    struct space_answer a;
    struct rows_reader rows;
    step.value = space_bytes_of(given);
    if (strcmp(given, "-") == 0) {
        int rc = spaces_read_value(&q->local, q->value, &q->value_size);
        if (rc != 0) {
            return rc;
        }
        step.value = (struct space_bytes){q->value, q->value_size};
    }
    if (step.value.size > SPACE_VALUE_MAX) {
        return spaces_refuse_value(&q->local, step.value.size);
    }
    struct space_step again = step;
    again.when = SPACE_ELSE;
    const struct space_step steps[] = {{.kind = SPACE_IF_CREATED, .keys.key = space_text_of(RESERVE)},
                                       {.when = SPACE_THEN,
                                        .kind = SPACE_PUT,
                                        .keys.key = space_text_of(RESERVE),
                                        .value = {reserve, sizeof(reserve)}},
                                       step,
                                       again};
    int rc = spaces_ask_once(&q->local, q->lock.space, q->id, steps, 4, &a, &rows);
    if (rc == 0 && q->json) {
        printf("{\"revision\":%s}\n", format_json_uint(a.revision).text);
    }
    return rc;
}

/* ---- which one is next ------------------------------------------------------------------------------------------- */

static bool place_of(const struct space_row *row, const char *before, struct queue_place *out) {
    size_t size = strlen(before);
    if (row->key.size != size + sizeof(out->bytes)) {
        return false; /* somebody wrote it with 'shoal kv' */
    }
    memcpy(out->bytes, row->key.bytes + size, sizeof(out->bytes));
    return true;
}

static int note_taken(void *ctx, const struct space_row *row) {
    struct queue *q = ctx;
    struct queue_place place;
    if (place_of(row, TAKEN, &place)) {
        buf_append(&q->taken, place.bytes, sizeof(place.bytes));
    }
    return q->taken.error;
}

static bool is_taken(const struct queue *q, const struct queue_place *place) {
    for (size_t at = 0; at < q->taken.size; at += sizeof(place->bytes)) {
        if (memcmp(q->taken.bytes + at, place->bytes, sizeof(place->bytes)) == 0) {
            return true;
        }
    }
    return false;
}

static int note_first(void *ctx, const struct space_row *row) {
    struct queue *q = ctx;
    if (!place_of(row, items_of(q), &q->place) || is_taken(q, &q->place)) {
        return 0;
    }
    q->value_size = row->value.size;
    memcpy(q->value, row->value.bytes, row->value.size);
    q->changed = row->changed;
    return ERR_EXISTS; /* no more of them */
}

static int look(struct queue *q) {
    struct space_answer a;
    struct spaces_read r = {.space = q->lock.space,
                            .keys = {.span = SPACE_PREFIX, .key = space_text_of(TAKEN)},
                            .each = note_taken,
                            .ctx = q};
    buf_clear(&q->taken);
    int rc = spaces_read_all(&q->local, &r, &a);
    q->looked = rc == 0 ? a.revision : 0;
    r.keys.key = space_text_of(items_of(q));
    r.each = note_first;
    rc = rc ? rc : spaces_read_all(&q->local, &r, &a);
    if (rc == 0 || rc == ERR_NOT_FOUND) {
        (void)snprintf(q->local.error, sizeof(q->local.error), "queue pop %s: no value is available",
                       q->args.operands[1]);
        return ERR_NOT_FOUND;
    }
    return rc == ERR_EXISTS ? 0 : rc;
}

/* Waits until the queue changes, or until the deadline. A watch uses up its connection, so this opens a new one. */
static int await_change(struct queue *q, uint64_t until_ms) {
    const struct client_message m = {
        .kind = CLIENT_WATCH,
        .u.space = {.name = space_text_of(q->lock.space), .keys.span = SPACE_PREFIX, .revision = q->looked}};
    struct client_message reply;
    struct rows_reader rows;
    bool changed = false;
    int rc = local_usable(&q->local) ? local_send(&q->local, &m) : ERR_CLOSED;
    for (uint64_t now_ms; rc >= 0 && !changed && (now_ms = process_now_ms()) < until_ms;) {
        q->local.silence_ms = until_ms - now_ms < LOCAL_SILENCE_MS ? (int)(until_ms - now_ms) : LOCAL_SILENCE_MS;
        rc = local_expect(&q->local, CLIENT_CHANGES, &reply, &rows);
        changed = rc == 0 && (rows.left > 0 || (reply.u.answer.held && q->looked != 0));
    }
    bool pauses = rc < 0 && rc != ERR_TIMEOUT;
    do {
        (void)poll(NULL, 0, pauses ? RECONNECT_MS : 0);
        local_close(&q->local);
        rc = local_open(&q->local, command_queue.name, q->args.dir, -1);
        pauses = true;
    } while (rc != 0 && process_now_ms() < until_ms);
    return rc;
}

/* ---- steps about it ---------------------------------------------------------------------------------------------- */

#define STEPS_MAX 8

struct steps {
    struct space_step all[STEPS_MAX];
    char keys[STEPS_MAX][sizeof(FAILED) + LINE_UP_SIZE];
    uint32_t count;
};

static struct space_step *add_step(struct steps *s, const struct queue *q, int kind, const char *before) {
    size_t size = strlen(before);
    char *key = s->keys[s->count];
    struct space_step *step = &s->all[s->count++];
    memcpy(key, before, size);
    memcpy(key + size, q->place.bytes, sizeof(q->place.bytes));
    *step = (struct space_step){
        .when = SPACE_THEN, .kind = (uint8_t)kind, .keys.key = {key, size + sizeof(q->place.bytes)}};
    return step;
}

static void add_condition(struct steps *s, const struct queue *q, enum space_compared kind, const char *before,
                          uint64_t number) {
    struct space_step *step = add_step(s, q, (int)kind, before);
    step->when = SPACE_IF;
    step->number = number;
}

static void add_lease(struct steps *s, enum space_done kind, uint64_t number) {
    s->all[s->count++] =
        (struct space_step){.when = SPACE_THEN, .kind = (uint8_t)kind, .keys.span = SPACE_PREFIX, .number = number};
}

/* It is still there, and nobody works on it. */
static void begin_steps(struct steps *s, const struct queue *q) {
    *s = (struct steps){0};
    add_condition(s, q, SPACE_IF_CHANGED, items_of(q), q->changed);
    add_condition(s, q, SPACE_IF_CREATED, TAKEN, 0);
}

/* Takes the first one, in the way given; when somebody else was faster, the next. */
static int take_now(struct queue *q, void (*how)(struct steps *s, struct queue *q), struct space_answer *a,
                    struct rows_reader *rows) {
    struct steps s;
    int rc = 0;
    bool full = false;
    a->held = false;
    for (int i = 0; i < RACES && rc == 0 && !a->held; i++) {
        rc = look(q);
        begin_steps(&s, q);
        how(&s, q);
        if (full) {
            s.all[s.count++] =
                (struct space_step){.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = space_text_of(RESERVE)};
        }
        q->lock.until_ms = process_now_ms() + q->lock.lasts_ms;
        rc = rc ? rc : spaces_ask(&q->local, q->lock.space, s.all, s.count, a, rows);
        if (rc == ERR_FULL && !full) {
            full = true;
            rc = 0;
        }
    }
    if (rc == 0 && !a->held) {
        (void)snprintf(q->local.error, sizeof(q->local.error),
                       "queue pop: other workers took every value first; retry");
        return ERR_BUSY;
    }
    return rc;
}

/* The same with --wait. An unknown outcome is not retried, because the value may have been removed. */
static int take(struct queue *q, void (*how)(struct steps *s, struct queue *q), struct space_answer *a,
                struct rows_reader *rows) {
    const uint64_t until_ms = process_now_ms() + (q->wait_ms < UINT64_MAX / 2 ? q->wait_ms : UINT64_MAX / 2);
    int rc = take_now(q, how, a, rows);
    while ((rc == ERR_NOT_FOUND || cli_exit_of(rc) == CLI_UNAVAILABLE) && process_now_ms() < until_ms) {
        rc = await_change(q, until_ms);
        rc = rc ? rc : take_now(q, how, a, rows);
    }
    return rc;
}

/* ---- out, for good ----------------------------------------------------------------------------------------------- */

static void for_good(struct steps *s, struct queue *q) {
    (void)add_step(s, q, SPACE_REMOVE, items_of(q));
    (void)add_step(s, q, SPACE_REMOVE, TRIED);
}

/* With its receipt, when it is still to be acknowledged. */
static void print_value(const struct queue *q) {
    if (!q->json) {
        if (q->lock.token != 0) {
            printf("%" PRIu64 " %" PRIu64 "\n", q->lock.token, q->tries);
        }
        (void)fwrite(q->value, 1, q->value_size, stdout);
        return;
    }
    putchar('{');
    spaces_print_value(stdout, (struct space_bytes){q->value, q->value_size});
    if (q->lock.token != 0) {
        printf(",\"receipt\":%s,\"try\":%" PRIu64, format_json_uint(q->lock.token).text, q->tries);
    }
    puts("}");
}

static int queue_pop(struct queue *q) {
    struct space_answer a;
    struct rows_reader rows;
    struct steps s = {0};
    int rc = take(q, for_good, &a, &rows);
    if (rc != 0) {
        return rc;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    print_value(q);
    if (fflush(stdout) == 0 && !ferror(stdout)) {
        return 0;
    }
    const int error = errno;
    add_step(&s, q, SPACE_PUT, items_of(q))->value = (struct space_bytes){q->value, q->value_size};
    rc = spaces_ask(&q->local, q->lock.space, s.all, s.count, &a, &rows);
    (void)snprintf(q->local.error, sizeof(q->local.error), "queue pop: cannot write standard output: %s; %s",
                   strerror(error), rc ? "the value may be lost" : "the value was returned to the queue");
    return ERR_IO;
}

/* ---- out, to be done --------------------------------------------------------------------------------------------- */

static void to_be_done(struct steps *s, struct queue *q) {
    struct space_step *step = add_step(s, q, SPACE_PUT, TAKEN);
    step->value = space_bytes_of(q->lock.who);
    step->number = LEASE_NEW;
    step = add_step(s, q, SPACE_ADD, TRIED);
    step->add = 1;
    step->least = 0;
    step->most = INT64_MAX;
    add_lease(s, SPACE_GRANT, q->lock.lasts_ms);
}

static uint64_t tries_of(struct rows_reader *rows) {
    struct space_row row;
    uint64_t tries = 0;
    while (rows_next(rows, &row) == 0) {
        tries = row.value.size > 0 ? spaces_number(&row) : tries; /* there is one about the lease, too */
    }
    return tries;
}

/* Hands the value over to a lease that nobody renews. Until that expires, every worker takes the value for busy. */
static int postpone(struct queue *q) {
    struct steps s = {0};
    struct space_answer a = {0};
    struct rows_reader rows;
    add_condition(&s, q, SPACE_IF_LEASE, TAKEN, q->lock.token);
    add_step(&s, q, SPACE_PUT, TAKEN)->number = LEASE_NEW;
    add_lease(&s, SPACE_GRANT, q->delay_ms);
    add_lease(&s, SPACE_RELEASE, q->lock.token);
    int rc = lock_transact(&q->lock, s.all, s.count, &a, &rows);
    return rc == 0 && !a.held ? ERR_EXPIRED : rc;
}

/* Slows a failing worker down, so that it cannot use up the tries of a whole queue at once. It keeps the value
 * meanwhile, which also serves for delays that are shorter than the shortest lease. */
static void pause_after_failure(struct lock *l) {
    const struct queue *q = CONTAINER(l, struct queue, lock);
    const uint64_t pause_ms = q->delay_ms < LEASE_LEAST_MS ? q->delay_ms : PAUSE_MS;
    for (int half = 0; half < 2 && pause_ms > 0 && lock_renew(l) == 0; half++) {
        (void)poll(NULL, 0, (int)(pause_ms / 2));
    }
}

/* The work is done, or was tried too often: the value goes. Otherwise others may try. ERR_EXPIRED: it is no more his.
 */
static int leave(struct lock *l, bool done) {
    struct queue *q = CONTAINER(l, struct queue, lock);
    struct steps s = {0};
    struct space_answer a = {0};
    struct rows_reader rows;
    if (!done && q->tries < q->tries_max) {
        return q->delay_ms < LEASE_LEAST_MS ? lock_leave(l) : postpone(q);
    }
    add_condition(&s, q, SPACE_IF_CREATED, TAKEN, l->token);
    (void)add_step(&s, q, SPACE_REMOVE, ITEMS);
    (void)add_step(&s, q, SPACE_REMOVE, TRIED);
    add_lease(&s, SPACE_RELEASE, l->token);
    if (!done) {
        add_step(&s, q, SPACE_PUT, FAILED)->value = (struct space_bytes){q->value, q->value_size};
    }
    int rc = lock_transact(l, s.all, s.count, &a, &rows);
    return rc == 0 && !a.held ? ERR_EXPIRED : rc;
}

/* The command reads the value where it reads everything else. */
static int give_value(const struct queue *q) {
    int fd = memfd_create("value", MFD_CLOEXEC);
    bool given = fd >= 0 && write(fd, q->value, q->value_size) == (ssize_t)q->value_size &&
                 lseek(fd, 0, SEEK_SET) == 0 && dup2(fd, STDIN_FILENO) == STDIN_FILENO;
    if (fd >= 0) {
        close(fd);
    }
    return given ? 0 : -1;
}

/* The next value that was not tried too often; the others are put aside on the way. */
static int take_work(struct queue *q) {
    struct space_answer a;
    struct rows_reader rows;
    int rc = take(q, to_be_done, &a, &rows);
    while (rc == 0) {
        q->lock.token = a.revision;
        q->tries = tries_of(&rows);
        if (q->tries <= q->tries_max) {
            break;
        }
        rc = leave(&q->lock, false); /* whoever tried it last has not put it aside */
        if (rc != 0 && rc != ERR_EXPIRED) {
            (void)snprintf(q->local.error, sizeof(q->local.error), "%s", q->lock.error);
            return rc;
        }
        rc = take(q, to_be_done, &a, &rows);
    }
    return rc;
}

static int work(struct queue *q) {
    char tries[24];
    int rc = take_work(q);
    if (rc != 0) {
        (void)local_complain(&q->local, rc);
        return rc == ERR_NOT_FOUND ? LOCK_EXIT_TIMEOUT : LOCK_EXIT_FAILED;
    }
    (void)snprintf(tries, sizeof(tries), "%" PRIu64, q->tries);
    if (setenv("SHOAL_TRY", tries, 1) != 0 || give_value(q) != 0) {
        cli_error("queue pop: %s", strerror(errno));
        (void)lock_leave(&q->lock);
        return LOCK_EXIT_FAILED;
    }
    local_close(&q->local);
    lock_close(&q->lock);
    return lock_run(&(const struct lock_run_params){.lock = &q->lock,
                                                    .name = q->args.operands[1],
                                                    .leave = leave,
                                                    .failed = pause_after_failure,
                                                    .grace_ms = q->grace_ms,
                                                    .background = q->background,
                                                    .argv = q->args.operands + 2});
}

/* ---- out, until a script says what came of it -------------------------------------------------------------------- */

static int queue_take(struct queue *q) {
    int rc = take_work(q);
    if (rc == 0) {
        print_value(q);
    }
    return rc;
}

static int find_receipt(void *ctx, const struct space_row *row) {
    struct queue *q = ctx;
    return row->lease == q->lock.token && place_of(row, TAKEN, &q->place) ? ERR_EXISTS : 0;
}

/* Both 'ack' and 'nack'. */
static int queue_settle(struct queue *q) {
    const bool done = strcmp(q->args.operands[0], "ack") == 0;
    struct space_answer a;
    const struct spaces_read r = {.space = q->lock.space,
                                  .keys = {.span = SPACE_PREFIX, .key = space_text_of(TAKEN)},
                                  .each = find_receipt,
                                  .ctx = q};
    int rc = spaces_read_all(&q->local, &r, &a);
    if (rc == ERR_EXISTS) {
        if (!done) {
            pause_after_failure(&q->lock);
        }
        rc = leave(&q->lock, done);
        (void)snprintf(q->local.error, sizeof(q->local.error), "%s", q->lock.error);
    } else if (rc == 0 || rc == ERR_NOT_FOUND) {
        rc = ERR_EXPIRED;
    }
    if (rc == ERR_EXPIRED) {
        (void)snprintf(q->local.error, sizeof(q->local.error),
                       "queue %s: receipt %s was used or has expired; another worker may have the value",
                       q->args.operands[1], q->args.operands[2]);
        return ERR_PRECONDITION;
    }
    if (rc == 0 && q->json) {
        printf("{\"done\":%s}\n", done ? "true" : "false");
    }
    return rc;
}

/* ---- what is in it ----------------------------------------------------------------------------------------------- */

static int print_item(void *ctx, const struct space_row *row) {
    struct queue *q = ctx;
    if (q->json) {
        fputs(q->any ? ",\n " : "[", stdout);
        spaces_print_json(stdout, row);
    } else {
        format_name(stdout, (const char *)row->value.bytes, row->value.size);
        putchar('\n');
    }
    q->any = true;
    return 0;
}

static int queue_ls(struct queue *q) {
    struct space_answer a;
    const struct spaces_read r = {.space = q->lock.space,
                                  .keys = {.span = SPACE_PREFIX, .key = space_text_of(items_of(q))},
                                  .each = print_item,
                                  .ctx = q};
    int rc = spaces_read_all(&q->local, &r, &a);
    rc = rc == ERR_NOT_FOUND ? 0 : rc; /* nobody ever pushed */
    if (rc == 0 && q->json) {
        puts(q->any ? "]" : "[]");
    }
    return rc;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static int take_option(struct queue *q, int option) {
    int rc = 0;
    q->json |= option == OPTION_JSON;
    q->failed |= option == OPTION_FAILED;
    q->given |= OPTION_BIT(option);
    if (option == OPTION_ID) {
        q->id = optarg;
        return verb_options_need_value(&q->args, "--id", optarg);
    }
    if (option == OPTION_BACKGROUND) {
        return lock_run_parse_background(&q->args, optarg, &q->background);
    }
    if (option == OPTION_WAIT || option == OPTION_GRACE) {
        rc = parse_duration(optarg, option == OPTION_WAIT ? &q->wait_ms : &q->grace_ms);
    } else if (option == OPTION_DELAY) {
        rc = parse_duration(optarg, &q->delay_ms) == 0 && q->delay_ms <= (uint64_t)LEASE_MOST_MS ? 0 : ERR_INVALID;
    } else if (option == OPTION_TTL) {
        rc = spaces_parse_lease(optarg, &q->lock.lasts_ms);
    } else if (option == OPTION_TRIES) {
        rc = parse_count(optarg, 1, TRIES_MAX, &q->tries_max);
    }
    return rc ? cli_refuse(&q->args,
                           "queue: invalid value '%s': --ttl takes 2s to 24h, --tries 1 to 1000000, "
                           "--retry-delay 0s to 24h, --wait and --grace a time",
                           optarg)
              : CLI_END;
}

static int (*verb_of(struct queue *q))(struct queue *) {
    const char *verb = q->args.operands[0];
    if (strcmp(verb, "ack") == 0 || strcmp(verb, "nack") == 0) {
        bool has_receipt =
            q->args.operand_count == 3 && parse_count(q->args.operands[2], 1, INT64_MAX, &q->lock.token) == 0;
        return has_receipt ? queue_settle : NULL;
    }
    if (strcmp(verb, "take") == 0) {
        return q->args.operand_count == 2 && !q->failed ? queue_take : NULL;
    }
    return strcmp(verb, "push") == 0 && q->args.operand_count <= 3  ? queue_push
           : strcmp(verb, "pop") == 0 && q->args.operand_count == 2 ? queue_pop
           : strcmp(verb, "ls") == 0 && q->args.operand_count == 2  ? queue_ls
                                                                    : NULL;
}

static int check_options(struct queue *q, int (*run)(struct queue *)) {
    const uint32_t of_taker = OPTION_BIT(OPTION_WAIT) | OPTION_BIT(OPTION_TTL) | OPTION_BIT(OPTION_TRIES);
    const uint32_t effective = run == queue_push     ? OPTION_BIT(OPTION_ID)
                               : run == queue_pop    ? OPTION_BIT(OPTION_FAILED) | OPTION_BIT(OPTION_WAIT)
                               : run == queue_ls     ? OPTION_BIT(OPTION_FAILED)
                               : run == queue_take   ? of_taker
                               : run == queue_settle ? OPTION_BIT(OPTION_DELAY)
                                                     : ~OPTION_BIT(OPTION_ID);
    return verb_options_check(&q->args, "with this subcommand", 0, q->given & ~(effective | OPTION_BIT(OPTION_JSON)));
}

/* `run` is NULL for a pop with a command. */
static int execute(struct queue *q, int (*run)(struct queue *)) {
    const bool works = run == NULL;
    q->lock.dir = q->args.dir;
    lock_set_holder(&q->lock, NULL, 0);
    buf_init(&q->taken, TAKEN_MAX);
    int rc = local_open(&q->local, command_queue.name, q->args.dir, -1);
    int exit_code = rc ? local_complain(&q->local, rc) : 0;
    exit_code = rc && works ? (int)LOCK_EXIT_FAILED : exit_code;
    if (rc == 0 && works) {
        exit_code = work(q);
    } else if (rc == 0) {
        rc = run(q);
        exit_code = rc ? local_complain(&q->local, rc) : cli_finish_output();
    }
    local_close(&q->local);
    lock_close(&q->lock);
    buf_release(&q->taken);
    return exit_code;
}

static int queue_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {"failed", no_argument, NULL, OPTION_FAILED},
                                            {"ttl", required_argument, NULL, OPTION_TTL},
                                            {"tries", required_argument, NULL, OPTION_TRIES},
                                            {"id", required_argument, NULL, OPTION_ID},
                                            {"wait", required_argument, NULL, OPTION_WAIT},
                                            {"retry-delay", required_argument, NULL, OPTION_DELAY},
                                            {"grace", required_argument, NULL, OPTION_GRACE},
                                            {"background", required_argument, NULL, OPTION_BACKGROUND},
                                            {0}};
    struct queue q = {.args = {.command = &command_queue,
                               .argc = argc,
                               .argv = argv,
                               .short_options = CLI_SHORT_OPTIONS,
                               .long_options = options},
                      .lock = {.local.fd = -1, .interrupt_fd = -1, .command = command_queue.name, .lasts_ms = LASTS_MS},
                      .tries_max = TRIES,
                      .delay_ms = PAUSE_MS,
                      .grace_ms = SUPERVISOR_NEVER};
    const bool lacks_command = verb_options_lack_command(argc, argv);
    for (int option; (option = cli_next(&q.args)) != CLI_END;) {
        if (option == CLI_STOP || take_option(&q, option) == CLI_STOP) {
            return q.args.exit;
        }
    }
    if (cli_expect_operands(&q.args, 2, argc) == CLI_STOP) {
        return q.args.exit;
    }
    bool works = strcmp(q.args.operands[0], "pop") == 0 && q.args.operand_count > 2 && !q.failed;
    int (*run)(struct queue *) = verb_of(&q);
    if (!run && !works) {
        return cli_refuse(&q.args, "queue: expected 'push NAME [VALUE]', 'pop NAME [-- COMMAND...]', 'take NAME', "
                                   "'ack|nack NAME RECEIPT' or 'ls NAME'"),
               q.args.exit;
    }
    if (lacks_command && run == queue_pop) {
        return cli_refuse(&q.args, "queue: the command after -- is missing"), q.args.exit;
    }
    if (check_options(&q, run) == CLI_STOP ||
        spaces_name(&q.args, QUEUES, q.args.operands[1], q.lock.space) == CLI_STOP) {
        return q.args.exit;
    }
    return execute(&q, run);
}

const struct cli_command command_queue = {
    .name = "queue",
    .summary = "push values to a work queue and process them",
    .usage = "  shoal queue [-d DIR] [--json] push NAME [VALUE] [--id ID]\n"
             "  shoal queue [-d DIR] pop NAME [--wait TIME] [--ttl TIME] [--tries N] [--retry-delay TIME]\n"
             "              [--grace TIME] [--background HOW] -- COMMAND...\n"
             "  shoal queue [-d DIR] [--json] pop NAME [--wait TIME] [--failed]\n"
             "  shoal queue [-d DIR] [--json] take NAME [--wait TIME] [--ttl TIME] [--tries N]\n"
             "  shoal queue [-d DIR] [--json] ack|nack NAME RECEIPT [--retry-delay TIME]\n"
             "  shoal queue [-d DIR] [--json] ls NAME [--failed]\n\n"
             "  --id ID             Set an idempotency key: a retry of the same push within 24 hours adds nothing.\n"
             "  --ttl TIME          Deliver the value again if this worker is unreachable for TIME, or does not\n"
             "                      acknowledge a 'take' within TIME (2s to 24h; default 15s).\n"
             "  --tries N           Move a value to the failed list after N tries (default 5).\n"
             "  --wait TIME         Wait up to TIME for a value (default: do not wait).\n"
             "  --retry-delay TIME  Do not deliver a value again for TIME after a failed COMMAND or a 'nack'\n"
             "                      (0s to 24h; default 1s). The worker pauses for TIME, or 1s if TIME is 2s or\n"
             "                      more, so that a broken worker cannot fail a whole queue at once.\n"
             "  --grace TIME        Kill COMMAND's processes TIME after a SIGTERM, as in 'shoal lock'.\n"
             "  --background HOW    Choose to 'wait' for (default), 'kill' or 'keep' processes outliving COMMAND.\n"
             "  --failed            Pop or list the failed values.\n"
             "  --json              Print {revision} for push, {value} for pop, {value, receipt, try} for take,\n"
             "                      and {done} for ack and nack.\n"
             "  -d, --data DIR      Use the node with this data directory.\n\n"
             "Values are delivered first in, first out. VALUE is at most 32 KiB; if it is missing or -, it is read\n"
             "from standard input.\n\n"
             "'pop' with a COMMAND passes the value on standard input and removes it if COMMAND exits with 0.\n"
             "Otherwise the value keeps its position and is retried. A value may thus be processed more than once,\n"
             "but by one worker at a time. SHOAL_TRY holds the number of the try. The exit status is that of\n"
             "COMMAND, 75 if no value is available, and otherwise as for 'shoal lock'.\n\n"
             "'pop' without a COMMAND prints the value and removes it. 'take' prints a line with a receipt and the\n"
             "number of the try, then the value. Both exit with 3 if no value is available. 'ack' removes a taken\n"
             "value and 'nack' returns it for a retry; both exit with 4 if the receipt has expired.\n",
    .run = queue_run,
};
