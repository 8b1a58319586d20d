/* shoal lock, semaphore, elect, barrier: one line each, and what is done when a turn has come. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/cli.h"
#include "cli/format.h"
#include "cli/lock_kept.h"
#include "cli/names.h"
#include "cli/parse.h"
#include "cli/turn.h"
#include "crypto/errors.h"
#include "node/base/container.h"

#define LASTS_MS 15000
#define LOCKS "lock/"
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
    OPTION_OWNER
};

struct turns {
    struct cli_args args;
    struct line line;
    const char *name, *as;
    uint64_t wait_ms, limit, owner;
    const char *guarded[GUARDED_MAX];
    uint32_t guarded_count;
    bool json;
    bool all;                /* the lines of all locks are listed */
    bool any;                /* a place was printed */
    uint64_t passed, before; /* of those who are listed */
    bool alone;              /* one of them is */
};

static const struct space_keys places = {.span = SPACE_PREFIX, .key = {LINE_PLACES, sizeof(LINE_PLACES) - 1}};

/* ---- who stands in the line -------------------------------------------------------------------------------------- */

static bool is_key(const struct space_row *row, const char *key) {
    return row->key.size == strlen(key) && memcmp(row->key.bytes, key, row->key.size) == 0;
}

static int print_place(void *ctx, const struct space_row *row) {
    struct turns *t = ctx;
    const char *who = (const char *)row->value.bytes + 1;
    size_t size = row->value.size > 0 ? row->value.size - 1 : 0;
    bool shared = row->value.size > 0 && row->value.bytes[0] == 's';
    t->limit = is_key(row, LINE_LIMIT) ? spaces_number(row) : t->limit;
    t->passed = is_key(row, LINE_PASSED) ? spaces_number(row) : t->passed;
    if (!space_keys_hold(&places, row->key) || row->created <= t->passed) {
        return 0;
    }
    bool holds = !t->line.gathers && (t->before < (t->limit > 0 ? t->limit : 1) || (shared && !t->alone));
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

static int list_line(struct turns *t, struct local *l, const char *space) {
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
    if (e->name.size > strlen(LOCKS) && memcmp(e->name.bytes, LOCKS, strlen(LOCKS)) == 0 && e->state.leases > 0) {
        buf_append(ctx, e->name.bytes, e->name.size);
        buf_append(ctx, "", 1);
    }
}

static int list_locks(struct turns *t, struct local *l) {
    struct buf names;
    buf_init(&names, NAMES_BYTES_MAX);
    int rc = spaces_each(l, note_lock, &names);
    if (rc == 0 && (rc = names.error) != 0) {
        (void)snprintf(l->error, sizeof(l->error), "lock ls: there are too many locks to list: name one");
    }
    for (size_t at = 0; rc == 0 && at < names.size; at += strlen((const char *)names.bytes + at) + 1) {
        rc = list_line(t, l, (const char *)names.bytes + at);
    }
    buf_release(&names);
    return rc;
}

static int list(struct turns *t) {
    struct local l;
    int rc = local_open(&l, t->args.command->name, t->args.dir, -1);
    rc = rc ? rc : t->all ? list_locks(t, &l) : list_line(t, &l, t->line.space);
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
static int agree_on_limit(struct turns *t) {
    uint32_t tries = 0;
    struct space_answer a;
    struct rows_reader rows;
    struct space_row row;
    char limit[24];
    (void)snprintf(limit, sizeof(limit), "%" PRIu64, t->limit);
    const struct space_step steps[] = {
        {.kind = SPACE_IF_CREATED, .keys.key = space_text_of(LINE_LIMIT)},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = space_text_of(LINE_LIMIT), .value = space_bytes_of(limit)},
        {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = space_text_of(LINE_LIMIT)}};
    int rc;
    do {
        rc = line_ask(&t->line, steps, 3, &a, &rows);
    } while (line_tries_next(&t->line, rc, &tries));
    int exit_code = rc ? (int)TURN_FAILED : CLI_DONE;
    if (rc != 0) {
        cli_error("%s", t->line.error);
    } else if (!a.held && rows_next(&rows, &row) == 0 &&
               (row.value.size != strlen(limit) || memcmp(row.value.bytes, limit, row.value.size) != 0)) {
        cli_error("%s %s: others say %.*s, not %s: 'shoal kv rm %s " LINE_LIMIT "' lets you say it anew",
                  t->args.command->name, t->args.operands[0], (int)row.value.size, (const char *)row.value.bytes, limit,
                  t->line.space);
        exit_code = TURN_FAILED;
    }
    line_close(&t->line);
    return exit_code;
}

/* ---- the commands ------------------------------------------------------------------------------------------------ */

static int take_option(struct turns *t, int option) {
    struct line *l = &t->line;
    int rc = 0;
    if (option == OPTION_TTL) {
        rc = spaces_parse_lease(optarg, &l->lasts_ms);
    } else if (option == OPTION_WAIT) {
        rc = parse_duration(optarg, &t->wait_ms);
    } else if (option == OPTION_LIMIT) {
        rc = parse_count(optarg, 1, LINE_PLACES_MAX, &t->limit);
    } else if (option == OPTION_AS) {
        t->as = optarg;
        rc = strlen(optarg) < LINE_WHO_MAX ? 0 : ERR_INVALID;
    }
    if (option == OPTION_OWNER && parse_count(optarg, 1, INT32_MAX, &t->owner) != 0) {
        return cli_refuse(&t->args, "lock: --owner-pid %s: that is no process", optarg);
    }
    if (option == OPTION_NODE) {
        if (l->other_count == LINE_OTHERS_MAX) {
            return cli_refuse(&t->args, "%s: --node at most %d times", t->args.command->name, LINE_OTHERS_MAX);
        }
        l->others[l->other_count++] = optarg;
    }
    if (option == OPTION_GUARD) {
        struct client_text name;
        if (t->guarded_count == GUARDED_MAX) {
            return cli_refuse(&t->args, "lock: --guard at most %d times", GUARDED_MAX);
        }
        t->guarded[t->guarded_count++] = optarg;
        return names_check(&t->args, optarg, &name);
    }
    l->shared |= option == OPTION_SHARED;
    t->json |= option == OPTION_JSON;
    return rc ? cli_refuse(&t->args,
                           "%s: '%s': --ttl is from 2s to 24h, --wait a time, --limit and --parties from 1 to 1000",
                           t->args.command->name, optarg)
              : CLI_END;
}

/* Standard output is the command's. A candidate is unsure since it sent the last renewal that was answered. */
static void tell_candidate(struct line *l, enum turn_state state) {
    static const char *const names[] = {[TURN_IS_HELD] = "held", [TURN_IS_UNSURE] = "unsure", [TURN_IS_LOST] = "lost"};
    const struct turns *t = CONTAINER(l, struct turns, line);
    uint64_t ago_ms = state == TURN_IS_UNSURE ? line_now_ms() - (l->until_ms - l->lasts_ms) : 0;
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

static bool has_verb(const struct turns *t, const char *verb) {
    return t->args.command == &command_lock && t->args.operand_count > 0 && strcmp(t->args.operands[0], verb) == 0;
}

static int take_operands(struct turns *t) {
    struct cli_args *args = &t->args;
    bool acquires = has_verb(t, "acquire"), changes = has_verb(t, "renew") || has_verb(t, "release");
    int least = changes ? 3 : acquires ? 2 : 1;
    t->all = has_verb(t, "ls");
    t->line.gathers = args->command == &command_barrier;
    if (cli_expect_operands(args, least, least > 1 || t->all || t->line.gathers ? least : args->argc) == CLI_STOP) {
        return CLI_STOP;
    }
    if (changes && parse_count(args->operands[2], 1, INT64_MAX, &t->line.token) != 0) {
        return cli_refuse(args, "lock: '%s' is no token: 'acquire' prints it", args->operands[2]);
    }
    if (t->owner > 0 && !acquires) {
        return cli_refuse(args, "lock: --owner-pid is for 'acquire'");
    }
    if (args->command == &command_semaphore && t->limit == 0 && args->operand_count > 1) {
        return cli_refuse(args, "semaphore: say how many may run at once, with --limit N");
    }
    t->name = args->operands[least > 1];
    return spaces_name(args, args->command->name, t->name, t->line.space);
}

static int run(const struct cli_command *command, const struct option *options, int argc, char **argv) {
    struct turns t = {.args = {.command = command,
                               .argc = argc,
                               .argv = argv,
                               .short_options = CLI_SHORT_OPTIONS,
                               .long_options = options},
                      .line = {.local.fd = -1, .interrupt_fd = -1, .lasts_ms = LASTS_MS, .places = 1},
                      .wait_ms = UINT64_MAX};
    for (int option; (option = cli_next(&t.args)) != CLI_END;) {
        if (option == CLI_STOP || take_option(&t, option) == CLI_STOP) {
            return t.args.exit;
        }
    }
    if (take_operands(&t) == CLI_STOP) {
        return t.args.exit;
    }
    if (t.args.operand_count == 1 && (!t.line.gathers || t.limit == 0)) {
        return list(&t);
    }
    t.line.command = command->name;
    t.line.dir = t.args.dir;
    t.line.places = t.limit > 0 ? (uint32_t)t.limit : 1;
    t.line.impatient = command == &command_elect;
    line_say_who(&t.line, t.as, (pid_t)t.owner);
    if (t.line.token != 0) {
        return lock_kept_change(&t.line, t.name, has_verb(&t, "release"), t.json);
    }
    const bool stays = has_verb(&t, "acquire");
    const struct turn_params p = {.line = &t.line,
                                  .name = t.name,
                                  .wait_ms = t.wait_ms,
                                  .guarded = t.guarded,
                                  .guarded_count = t.guarded_count,
                                  .argv = t.line.gathers || stays ? NULL : t.args.operands + 1,
                                  .stays = stays,
                                  .tell = command == &command_elect ? tell_candidate : NULL};
    int exit_code = t.limit > 0 ? agree_on_limit(&t) : CLI_DONE;
    return exit_code ? exit_code : stays ? lock_kept_acquire(&p, (pid_t)t.owner, t.json) : turn_run(&p);
}

#define TURN_OPTIONS                                                                                                \
    CLI_LONG_OPTIONS, {"ttl", required_argument, NULL, OPTION_TTL}, {"wait", required_argument, NULL, OPTION_WAIT}, \
        {"node", required_argument, NULL, OPTION_NODE}, {                                                           \
        "json", no_argument, NULL, OPTION_JSON                                                                      \
    }

static int lock_run(int argc, char **argv) {
    static const struct option options[] = {TURN_OPTIONS,
                                            {"shared", no_argument, NULL, OPTION_SHARED},
                                            {"guard", required_argument, NULL, OPTION_GUARD},
                                            {"owner-pid", required_argument, NULL, OPTION_OWNER},
                                            {0}};
    return run(&command_lock, options, argc, argv);
}

static int semaphore_run(int argc, char **argv) {
    static const struct option options[] = {TURN_OPTIONS, {"limit", required_argument, NULL, OPTION_LIMIT}, {0}};
    return run(&command_semaphore, options, argc, argv);
}

static int barrier_run(int argc, char **argv) {
    static const struct option options[] = {TURN_OPTIONS, {"parties", required_argument, NULL, OPTION_LIMIT}, {0}};
    return run(&command_barrier, options, argc, argv);
}

static int elect_run(int argc, char **argv) {
    static const struct option options[] = {TURN_OPTIONS, {"as", required_argument, NULL, OPTION_AS}, {0}};
    return run(&command_elect, options, argc, argv);
}

#define TURN_USAGE                                                                                        \
    "  --ttl TIME      how long the others wait when this machine falls silent: 2s to 24h; default 15s\n" \
    "  --wait TIME     give up when its turn has not come by then; default: wait\n"                       \
    "  --node DIR      of another node here, which is asked when one fails; may be repeated\n"            \
    "  --json          [{name, token, holds, shared, who}], the first one first\n"                        \
    "  -d, --data DIR  data directory of the node to ask\n\n"

#define TURN_EXITS                                                                                                 \
    "The exit status is the command's; 75: its turn did not come in time, 76: the turn was lost, and the command " \
    "was\n"                                                                                                        \
    "ended, 77: no node answered, 127: there is no such command. The command finds SHOAL_LOCK and SHOAL_FENCE in " \
    "its\n"                                                                                                        \
    "environment: the name, and a number that is higher for whoever comes later.\n"

const struct cli_command command_lock = {
    .name = "lock",
    .summary = "run a command while nobody else holds the lock",
    .usage =
        "  shoal lock [-d DIR] [--ttl TIME] [--wait TIME] [--shared] [--guard FILE]... NAME -- COMMAND...\n"
        "  shoal lock [-d DIR] [--json] NAME\n"
        "  shoal lock [-d DIR] [--json] [...] [--owner-pid PID] acquire NAME\n"
        "  shoal lock [-d DIR] [--json] renew|release NAME TOKEN\n"
        "  shoal lock [-d DIR] [--json] ls\n\n"
        "  acquire         for scripts: prints a token when it has the lock, with --json {token, holds}. The lock\n"
        "                  lasts for --ttl from then, and from each 'renew'\n"
        "  --owner-pid PID it is renewed for as long as this process lives: in a script that is --owner-pid $$\n"
        "  renew, release  say with status 4 that the lock was lost: what was done since may not count\n"
        "  ls              the holders and the waiters of all locks\n"
        "  --shared        beside others who say so, too; whoever came first goes first\n"
        "  --guard FILE    a stored name, which 'shoal put --fence NAME:$SHOAL_FENCE' writes: from now on it is "
        "refused to\n"
        "                  whoever had the lock before\n" TURN_USAGE
        "Without a command it says who holds the lock, and who waits. The whole process group of the command is ended\n"
        "before anybody else can have the lock, also when this program was stopped or killed; but not what runs as\n"
        "another user: write 'sudo shoal lock ...', not 'shoal lock ... sudo'.\n\n" TURN_EXITS,
    .run = lock_run,
};

const struct cli_command command_semaphore = {
    .name = "semaphore",
    .summary = "run a command while no more than so many others do",
    .usage = "  shoal semaphore [-d DIR] --limit N [--ttl TIME] [--wait TIME] NAME -- COMMAND...\n"
             "  shoal semaphore [-d DIR] [--json] NAME\n\n"
             "  --limit N       how many may run at once; the first who comes says it for all\n" TURN_USAGE
             "As 'shoal lock' otherwise.\n\n" TURN_EXITS,
    .run = semaphore_run,
};

const struct cli_command command_elect = {
    .name = "elect",
    .summary = "run a command on one of many machines at a time",
    .usage =
        "  shoal elect [-d DIR] [--as ID] [--ttl TIME] [--wait TIME] NAME -- COMMAND...\n"
        "  shoal elect [-d DIR] [--json] NAME\n\n"
        "  --as ID         what the others see of this one; default: its host and process\n" TURN_USAGE
        "Every machine runs this; the command runs on the one that was there first, and when it ends or falls silent,\n"
        "on the next. Without a command it says who that is, and who would follow. The elected one says on\n"
        "standard error since when its office is held, unsure (no node confirms it) or lost; with --json as\n"
        "{state, since}.\n\n" TURN_EXITS,
    .run = elect_run,
};

const struct cli_command command_barrier = {
    .name = "barrier",
    .summary = "wait until so many have come",
    .usage = "  shoal barrier [-d DIR] --parties N [--ttl TIME] [--wait TIME] NAME\n"
             "  shoal barrier [-d DIR] [--json] NAME\n\n"
             "  --parties N     how many are waited for; the first who comes says it for all\n" TURN_USAGE
             "It ends with status 0 for all N at once, and the next N may come; with 75 when not all have come in "
             "time, and\n"
             "with 77 when no node answers. Who is interrupted is not waited for any more. Without --parties it says "
             "who is\n"
             "there.\n",
    .run = barrier_run,
};
