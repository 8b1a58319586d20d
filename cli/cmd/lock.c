/* shoal lock, semaphore, elect, barrier: one line each, and what is done when a turn has come. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/coord/lock_script.h"
#include "cli/term/name_args.h"
#include "cli/term/parse.h"
#include "cli/coord/lock_run.h"
#include "cli/term/verb_options.h"
#include "crypto/errors.h"
#include "node/base/container.h"

#define LASTS_MS 15000
#define NAMES_BYTES_MAX (64u << 20) /* of all locks that are listed */
#define GUARDED_MAX 64

enum {
    OPTION_TTL = 256,
    OPTION_WAIT,
    OPTION_SHARED,
    OPTION_LIMIT,
    OPTION_AS,
    OPTION_GUARD,
    OPTION_JSON,
    OPTION_NODE,
    OPTION_OWNER,
    OPTION_GRACE,
    OPTION_BACKGROUND
};

struct lock_command {
    struct cli_args args;
    struct lock lock;
    const char *name, *as;
    uint64_t wait_ms, grace_ms, limit, owner;
    enum supervisor_background background;
    uint32_t given; /* options */
    bool lacks_command;
    const char *guarded[GUARDED_MAX];
    uint32_t guarded_count;
    bool json;
    bool all;                /* the lines of all locks are listed */
    bool any;                /* a place was printed */
    uint64_t passed, before; /* of those who are listed */
    bool alone;              /* one of them is */
};

static const struct space_keys places = {.span = SPACE_PREFIX, .key = {LOCK_SLOTS, sizeof(LOCK_SLOTS) - 1}};

/* ---- who stands in the line -------------------------------------------------------------------------------------- */

static bool is_key(const struct space_row *row, const char *key) {
    return row->key.size == strlen(key) && memcmp(row->key.bytes, key, row->key.size) == 0;
}

static int print_place(void *ctx, const struct space_row *row) {
    struct lock_command *t = ctx;
    const char *who = (const char *)row->value.bytes + 1;
    size_t size = row->value.size > 0 ? row->value.size - 1 : 0;
    bool shared = row->value.size > 0 && row->value.bytes[0] == 's';
    t->limit = is_key(row, LOCK_LIMIT) ? spaces_number(row) : t->limit;
    t->passed = is_key(row, LOCK_PASSED) ? spaces_number(row) : t->passed;
    if (!space_keys_hold(&places, row->key) || row->created <= t->passed) {
        return 0;
    }
    bool holds = !t->lock.is_barrier && (t->before < (t->limit > 0 ? t->limit : 1) || (shared && !t->alone));
    if (t->json) {
        fputs(t->any ? ",\n {" : "[{", stdout);
        format_json_pair(stdout, "name", t->name, strlen(t->name));
        printf(",\"token\":%s,\"holds\":%s,\"shared\":%s,", format_json_uint(row->created).text,
               holds ? "true" : "false", shared ? "true" : "false");
        format_json_pair(stdout, "who", who, size);
        putchar('}');
    } else {
        format_name(stdout, t->name, t->all ? strlen(t->name) : 0);
        printf(" %11" PRIu64 "  %s  %s", row->created, holds ? "has it" : "waits ", shared ? "shared  " : "");
        format_name(stdout, who, size);
        putchar('\n');
    }
    t->before++;
    t->any = true;
    t->alone = t->alone || !shared;
    return 0;
}

static int list_lock(struct lock_command *t, struct local *l, const char *space) {
    struct space_answer a;
    const struct spaces_read r = {
        .space = space, .keys = {.span = SPACE_PREFIX, .key = space_text_of("li")}, .each = print_place, .ctx = t};
    t->name = space + strlen(t->args.command->name) + 1;
    t->limit = t->passed = t->before = 0;
    t->alone = false;
    int rc = spaces_read_all(l, &r, &a);
    return rc == ERR_NOT_FOUND ? 0 : rc; /* nobody ever was there */
}

static void note_lock(void *ctx, const struct client_space *e) {
    if (e->name.size > strlen(LOCK_SPACES) && memcmp(e->name.bytes, LOCK_SPACES, strlen(LOCK_SPACES)) == 0 &&
        (e->state.leases > 0 || e->state.keys == 0)) {
        buf_append(ctx, e->name.bytes, e->name.size);
        buf_append(ctx, "", 1);
    }
}

static int list_locks(struct lock_command *t, struct local *l) {
    struct buf names;
    buf_init(&names, NAMES_BYTES_MAX);
    int rc = spaces_each(l, note_lock, &names);
    if (rc == 0 && (rc = names.error) != 0) {
        (void)snprintf(l->error, sizeof(l->error), "lock ls: too many locks to list; use 'shoal lock NAME'");
    }
    for (size_t at = 0; rc == 0 && at < names.size; at += strlen((const char *)names.bytes + at) + 1) {
        rc = list_lock(t, l, (const char *)names.bytes + at);
        if (rc == 0 && t->before == 0) { /* left behind by a holder that crashed, or by release 0.1.0 */
            spaces_remove_unused(l, (const char *)names.bytes + at);
        }
    }
    buf_release(&names);
    return rc;
}

static int list(struct lock_command *t) {
    struct local l;
    int rc = local_open(&l, t->args.command->name, t->args.dir, -1);
    rc = rc ? rc : t->all ? list_locks(t, &l) : list_lock(t, &l, t->lock.space);
    if (rc == 0 && t->json) {
        puts(t->any ? "]" : "[]");
    } else if (rc == 0 && !t->any && !t->all) {
        puts("nobody");
    }
    int exit_code = rc ? local_complain(&l, rc) : cli_finish_output();
    local_close(&l);
    return exit_code;
}

/* ---- how many it lets in ----------------------------------------------------------------------------------------- */

/* The first who comes says it, for all. */
static int agree_on_limit(struct lock_command *t) {
    uint32_t tries = 0;
    struct space_answer a;
    struct rows_reader rows;
    struct space_row row;
    char limit[24];
    (void)snprintf(limit, sizeof(limit), "%" PRIu64, t->limit);
    const struct space_step steps[] = {
        {.kind = SPACE_IF_CREATED, .keys.key = space_text_of(LOCK_LIMIT)},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = space_text_of(LOCK_LIMIT), .value = space_bytes_of(limit)},
        {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = space_text_of(LOCK_LIMIT)}};
    int rc;
    do {
        rc = lock_transact(&t->lock, steps, 3, &a, &rows);
    } while (lock_tries_next(&t->lock, rc, &tries));
    int exit_code = rc ? (int)LOCK_EXIT_FAILED : CLI_DONE;
    if (rc != 0) {
        cli_error("%s", t->lock.error);
    } else if (!a.held && rows_next(&rows, &row) == 0 &&
               (row.value.size != strlen(limit) || memcmp(row.value.bytes, limit, row.value.size) != 0)) {
        cli_error("%s %s: the limit is already set to %.*s, not %s; reset it with 'shoal kv rm %s " LOCK_LIMIT "'",
                  t->args.command->name, t->args.operands[0], (int)row.value.size, (const char *)row.value.bytes, limit,
                  t->lock.space);
        exit_code = LOCK_EXIT_FAILED;
    }
    lock_close(&t->lock);
    return exit_code;
}

/* ---- the commands ------------------------------------------------------------------------------------------------ */

static int take_option(struct lock_command *t, int option) {
    struct lock *l = &t->lock;
    int rc = 0;
    t->given |= OPTION_BIT(option);
    if (option == OPTION_NODE && verb_options_need_value(&t->args, "--node", optarg) == CLI_STOP) {
        return CLI_STOP;
    }
    if (option == OPTION_AS &&
        (strlen(optarg) >= LOCK_WHO_MAX || !cbor_is_text((const uint8_t *)optarg, strlen(optarg)))) {
        return cli_refuse(&t->args, "elect: --as takes at most %d bytes of UTF-8", LOCK_WHO_MAX - 1);
    }
    if (option == OPTION_BACKGROUND) {
        return lock_run_parse_background(&t->args, optarg, &t->background);
    }
    if (option == OPTION_GRACE) {
        rc = parse_duration(optarg, &t->grace_ms);
    } else if (option == OPTION_TTL) {
        rc = spaces_parse_lease(optarg, &l->lasts_ms);
    } else if (option == OPTION_WAIT) {
        rc = parse_duration(optarg, &t->wait_ms);
    } else if (option == OPTION_LIMIT) {
        rc = parse_count(optarg, 1, LOCK_SLOTS_MAX, &t->limit);
    } else if (option == OPTION_AS) {
        t->as = optarg;
    }
    if (option == OPTION_OWNER && parse_count(optarg, 1, INT32_MAX, &t->owner) != 0) {
        return cli_refuse(&t->args, "lock: --owner-pid %s: expected a process ID", optarg);
    }
    if (option == OPTION_NODE) {
        if (l->other_count == LOCK_OTHERS_MAX) {
            return cli_refuse(&t->args, "%s: --node can be given at most %d times", t->args.command->name,
                              LOCK_OTHERS_MAX);
        }
        l->others[l->other_count++] = optarg;
    }
    if (option == OPTION_GUARD) {
        const char *name;
        if (t->guarded_count == GUARDED_MAX) {
            return cli_refuse(&t->args, "lock: --guard can be given at most %d times", GUARDED_MAX);
        }
        t->guarded[t->guarded_count++] = optarg;
        return names_check(&t->args, optarg, &name);
    }
    l->shared |= option == OPTION_SHARED;
    t->json |= option == OPTION_JSON;
    return rc ? cli_refuse(&t->args,
                           "%s: invalid value '%s': --ttl takes 2s to 24h, --wait and --grace a time,"
                           " --limit and --parties 1 to 1000",
                           t->args.command->name, optarg)
              : CLI_END;
}

/* Standard output is the command's. A candidate is unsure since it sent the last renewal that was answered. */
static void tell_candidate(struct lock *l, enum lock_run_state state) {
    static const char *const names[] = {[LOCK_IS_HELD] = "held", [LOCK_IS_UNSURE] = "unsure", [LOCK_IS_LOST] = "lost"};
    const struct lock_command *t = CONTAINER(l, struct lock_command, lock);
    uint64_t ago_ms = state == LOCK_IS_UNSURE ? process_now_ms() - (l->until_ms - l->lasts_ms) : 0;
    char since[FORMAT_TIME_MAX];
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    format_date(now.tv_sec - (int64_t)(ago_ms / 1000), since);
    if (t->json) {
        fprintf(stderr, "{\"state\":\"%s\",\"since\":\"%s\"}\n", names[state], since);
    } else {
        fprintf(stderr, "elect %s: %s since %s\n", t->name, names[state], since);
    }
}

static bool has_verb(const struct lock_command *t, const char *verb) {
    return t->args.command == &command_lock && t->args.operand_count > 0 && strcmp(t->args.operands[0], verb) == 0;
}

static int check_options(struct lock_command *t) {
    const uint32_t of_command = OPTION_BIT(OPTION_GRACE) | OPTION_BIT(OPTION_BACKGROUND);
    const uint32_t of_holder = OPTION_BIT(OPTION_TTL) | OPTION_BIT(OPTION_WAIT) | OPTION_BIT(OPTION_SHARED) |
                               OPTION_BIT(OPTION_GUARD) | OPTION_BIT(OPTION_AS);
    if (t->lacks_command && !t->lock.is_barrier) {
        return cli_refuse(&t->args, "%s: the command after -- is missing", t->args.command->name);
    }
    if (t->lock.is_barrier) {
        return verb_options_check(&t->args, "without --parties", t->limit ? 0 : t->given & OPTION_BIT(OPTION_WAIT), 0);
    }
    if (t->args.operand_count == 1 || t->lock.token != 0) {
        return verb_options_check(&t->args, "unless a lock is being taken", 0, t->given & (of_command | of_holder));
    }
    return verb_options_check(&t->args, "with 'acquire'", 0, has_verb(t, "acquire") ? t->given & of_command : 0);
}

static int take_operands(struct lock_command *t) {
    struct cli_args *args = &t->args;
    bool acquires = has_verb(t, "acquire"), changes = has_verb(t, "renew") || has_verb(t, "release");
    int least = changes ? 3 : acquires ? 2 : 1;
    t->all = has_verb(t, "ls");
    t->lock.is_barrier = args->command == &command_barrier;
    if (cli_expect_operands(args, least, least > 1 || t->all || t->lock.is_barrier ? least : args->argc) == CLI_STOP) {
        return CLI_STOP;
    }
    if (changes && parse_count(args->operands[2], 1, INT64_MAX, &t->lock.token) != 0) {
        return cli_refuse(args, "lock: invalid token '%s': expected the number that 'acquire' printed",
                          args->operands[2]);
    }
    if (t->owner > 0 && !acquires) {
        return cli_refuse(args, "lock: --owner-pid applies only to 'acquire'");
    }
    if (args->command == &command_semaphore && t->limit == 0 && args->operand_count > 1) {
        return cli_refuse(args, "semaphore: --limit N is required to run a command");
    }
    t->name = args->operands[least > 1];
    return spaces_name(args, args->command->name, t->name, t->lock.space);
}

static int run(const struct cli_command *command, const struct option *options, int argc, char **argv) {
    struct lock_command t = {.args = {.command = command,
                                      .argc = argc,
                                      .argv = argv,
                                      .short_options = CLI_SHORT_OPTIONS,
                                      .long_options = options},
                             .lock = {.local.fd = -1, .interrupt_fd = -1, .lasts_ms = LASTS_MS, .slots = 1},
                             .wait_ms = UINT64_MAX,
                             .grace_ms = SUPERVISOR_NEVER,
                             .lacks_command = verb_options_lack_command(argc, argv)};
    for (int option; (option = cli_next(&t.args)) != CLI_END;) {
        if (option == CLI_STOP || take_option(&t, option) == CLI_STOP) {
            return t.args.exit;
        }
    }
    if (take_operands(&t) == CLI_STOP || check_options(&t) == CLI_STOP) {
        return t.args.exit;
    }
    if (t.args.operand_count == 1 && (!t.lock.is_barrier || t.limit == 0)) {
        return list(&t);
    }
    t.lock.command = command->name;
    t.lock.dir = t.args.dir;
    t.lock.slots = t.limit > 0 ? (uint32_t)t.limit : 1;
    t.lock.impatient = command == &command_elect;
    lock_set_holder(&t.lock, t.as, (pid_t)t.owner);
    if (t.lock.token != 0) {
        return lock_script_change(&t.lock, t.name, has_verb(&t, "release"), t.json);
    }
    const bool stays = has_verb(&t, "acquire");
    const struct lock_run_params p = {.lock = &t.lock,
                                      .name = t.name,
                                      .wait_ms = t.wait_ms,
                                      .guarded = t.guarded,
                                      .guarded_count = t.guarded_count,
                                      .argv = t.lock.is_barrier || stays ? NULL : t.args.operands + 1,
                                      .grace_ms = t.grace_ms,
                                      .background = t.background,
                                      .stays = stays,
                                      .tell = command == &command_elect ? tell_candidate : NULL};
    int exit_code = t.limit > 0 ? agree_on_limit(&t) : CLI_DONE;
    return exit_code ? exit_code : stays ? lock_script_acquire(&p, (pid_t)t.owner, t.json) : lock_run(&p);
}

#define COMMON_OPTIONS                                                                                              \
    CLI_LONG_OPTIONS, {"ttl", required_argument, NULL, OPTION_TTL}, {"wait", required_argument, NULL, OPTION_WAIT}, \
        {"node", required_argument, NULL, OPTION_NODE}, {                                                           \
        "json", no_argument, NULL, OPTION_JSON                                                                      \
    }

#define COMMAND_OPTIONS                                          \
    {"grace", required_argument, NULL, OPTION_GRACE}, {          \
        "background", required_argument, NULL, OPTION_BACKGROUND \
    }

static int lock_command_run(int argc, char **argv) {
    static const struct option options[] = {COMMON_OPTIONS,
                                            COMMAND_OPTIONS,
                                            {"shared", no_argument, NULL, OPTION_SHARED},
                                            {"guard", required_argument, NULL, OPTION_GUARD},
                                            {"owner-pid", required_argument, NULL, OPTION_OWNER},
                                            {0}};
    return run(&command_lock, options, argc, argv);
}

static int semaphore_run(int argc, char **argv) {
    static const struct option options[] = {
        COMMON_OPTIONS, COMMAND_OPTIONS, {"limit", required_argument, NULL, OPTION_LIMIT}, {0}};
    return run(&command_semaphore, options, argc, argv);
}

static int barrier_run(int argc, char **argv) {
    static const struct option options[] = {COMMON_OPTIONS, {"parties", required_argument, NULL, OPTION_LIMIT}, {0}};
    return run(&command_barrier, options, argc, argv);
}

static int elect_run(int argc, char **argv) {
    static const struct option options[] = {
        COMMON_OPTIONS, COMMAND_OPTIONS, {"as", required_argument, NULL, OPTION_AS}, {0}};
    return run(&command_elect, options, argc, argv);
}

#define COMMON_USAGE                                                                                    \
    "  --ttl TIME         Let the lease expire if this machine is unreachable for TIME (2s to 24h;\n"   \
    "                     default 15s).\n"                                                              \
    "  --wait TIME        Give up after TIME, with status 75 (default: wait without a timeout).\n"      \
    "  --node DIR         Fail over to the local node with this data directory. May be repeated.\n"     \
    "  --json             List holders and waiters in order, as [{name, token, holds, shared, who}].\n" \
    "  -d, --data DIR     Use the node with this data directory.\n"

#define COMMAND_USAGE                                                                                       \
    "  --grace TIME       Kill COMMAND's processes TIME after a SIGTERM (default: wait for them). If the\n" \
    "                     lease is being lost, they get at most a third of --ttl (default: up to 0.75s).\n" \
    "  --background HOW   Handle processes that outlive COMMAND: 'wait' for them (default), 'kill' them,\n" \
    "                     or 'keep' them running without the lock, as for a daemon.\n"

#define EXIT_USAGE                                                                                          \
    "COMMAND's environment has SHOAL_LOCK, the name, and SHOAL_FENCE, a fencing token that is higher for\n" \
    "each later holder. The exit status is that of COMMAND, or 75 if --wait timed out, 76 if the lease\n"   \
    "was lost and COMMAND was stopped, 77 if no node was reachable, 126 if COMMAND cannot be executed,\n"   \
    "and 127 if it was not found.\n"

const struct cli_command command_lock = {
    .name = "lock",
    .summary = "run a command while holding a distributed lock",
    .usage = "  shoal lock [-d DIR] [--ttl TIME] [--wait TIME] [--shared] [--guard FILE]... NAME -- COMMAND...\n"
             "  shoal lock [-d DIR] [--json] NAME\n"
             "  shoal lock [-d DIR] [--json] [--ttl TIME] [--wait TIME] [--owner-pid PID] acquire NAME\n"
             "  shoal lock [-d DIR] [--json] renew|release NAME TOKEN\n"
             "  shoal lock [-d DIR] [--json] ls\n\n"
             "  --shared           Share the lock with other --shared holders. Waiters are served in order.\n"
             "  --guard FILE       Fence the stored file FILE: refuse writes from earlier holders and writes\n"
             "                     without a token. Write it with 'shoal put --fence NAME:$SHOAL_FENCE'.\n"
             "  --owner-pid PID    Renew an acquired lock until process PID exits, then release it. In a script,\n"
             "                     use --owner-pid $$.\n" COMMAND_USAGE COMMON_USAGE "\n"
             "Without a COMMAND, list the holders and waiters of NAME. 'ls' lists those of all locks.\n\n"
             "The lock is held until COMMAND and all its descendants have exited. If the lease is lost, they are\n"
             "all killed before another client can get the lock, even if this program is suspended or killed.\n"
             "SIGTERM is forwarded to all of them; SIGINT, SIGQUIT and SIGHUP to COMMAND's process group; SIGUSR1\n"
             "and SIGUSR2 to COMMAND. Processes of another user may be out of reach, so write\n"
             "'sudo shoal lock ...' and not 'shoal lock ... sudo'.\n"
             "\n"
             "'acquire' is for scripts: it takes the lock and prints its token (with --json: {token, holds}). The\n"
             "lock lasts until 'release', or for --ttl after the last 'renew'. Both exit with 4 if the lock was\n"
             "already lost.\n\n" EXIT_USAGE,
    .run = lock_command_run,
};

const struct cli_command command_semaphore = {
    .name = "semaphore",
    .summary = "run a command, at most N at a time",
    .usage =
        "  shoal semaphore [-d DIR] --limit N [--ttl TIME] [--wait TIME] NAME -- COMMAND...\n"
        "  shoal semaphore [-d DIR] [--json] NAME\n\n"
        "  --limit N          Allow N holders at once (1 to 1000). All clients must give the same N.\n" COMMAND_USAGE
            COMMON_USAGE "\n"
        "Without a COMMAND, list the holders and waiters. COMMAND is supervised as in 'shoal lock'.\n\n" EXIT_USAGE,
    .run = semaphore_run,
};

const struct cli_command command_elect = {
    .name = "elect",
    .summary = "elect a leader and run a command on it",
    .usage = "  shoal elect [-d DIR] [--as ID] [--ttl TIME] [--wait TIME] NAME -- COMMAND...\n"
             "  shoal elect [-d DIR] [--json] NAME\n\n"
             "  --as ID            Show this candidate as ID in listings (default: host name and process "
             "ID).\n" COMMAND_USAGE COMMON_USAGE "\n"
             "Run this on every candidate machine. COMMAND runs on the first candidate, supervised as in\n"
             "'shoal lock'. When it exits or its machine becomes unreachable, the next candidate takes over.\n"
             "Without a COMMAND, list the leader and the other candidates.\n\n"
             "The leader reports each change of its state on standard error: held, unsure (a renewal failed) or\n"
             "lost. With --json the report is {state, since}.\n\n" EXIT_USAGE,
    .run = elect_run,
};

const struct cli_command command_barrier = {
    .name = "barrier",
    .summary = "wait until N parties have arrived",
    .usage =
        "  shoal barrier [-d DIR] --parties N [--ttl TIME] [--wait TIME] NAME\n"
        "  shoal barrier [-d DIR] [--json] NAME\n\n"
        "  --parties N        Wait for N parties (1 to 1000). All clients must give the same N.\n" COMMON_USAGE "\n"
        "When N parties have arrived, all of them exit with 0, and the barrier is ready for the next N.\n"
        "A party that is interrupted no longer counts. The exit status is 75 if --wait timed out, and 77 if\n"
        "no node was reachable. Without --parties, list the waiting parties.\n",
    .run = barrier_run,
};
