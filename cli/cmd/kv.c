/* shoal kv: keys and values in a space. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/parse.h"
#include "cli/spaces.h"
#include "cli/term/verb_options.h"
#include "crypto/errors.h"

enum {
    OPTION_JSON = 256,
    OPTION_IF_ABSENT,
    OPTION_IF_REVISION,
    OPTION_PREFIX,
    OPTION_AT,
    OPTION_STALE,
    OPTION_ID,
    OPTION_BEFORE,
    OPTION_LEASE
};

struct kv {
    struct cli_args args;
    struct local local;
    const char *space, *key, *before, *id;
    bool json, if_absent, conditional, prefix, stale, any;
    uint32_t given;           /* options */
    uint64_t revision;        /* --if-revision, --at */
    uint64_t lease, lease_ms; /* --lease: one that there is, or how long a new one lasts */
};

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int refuse(struct kv *kv, int status, const char *why) {
    (void)snprintf(kv->local.error, sizeof(kv->local.error), "kv %s %s %s: %s", kv->args.operands[0], kv->space,
                   kv->key, why);
    return status;
}

static int print_value(void *ctx, const struct space_row *row) {
    struct kv *kv = ctx;
    kv->any = true;
    if (kv->json) {
        spaces_print_json(stdout, row);
        putchar('\n');
    } else {
        (void)fwrite(row->value.bytes, 1, row->value.size, stdout);
    }
    return 0;
}

static int print_line(void *ctx, const struct space_row *row) {
    struct kv *kv = ctx;
    if (kv->json) {
        fputs(kv->any ? ",\n " : "[", stdout);
        spaces_print_json(stdout, row);
    } else {
        format_name(stdout, row->key.bytes, row->key.size);
        putchar('\n');
    }
    kv->any = true;
    return 0;
}

/* The key alone or all that begin with it, unless the options say otherwise. */
static struct space_keys keys_of(const struct kv *kv, enum space_span span) {
    const struct space_text key = space_text_of(kv->key);
    if (kv->before) {
        return (struct space_keys){.span = SPACE_UNTIL, .key = key, .last = space_text_of(kv->before)};
    }
    return (struct space_keys){.span = kv->prefix || key.size == 0 ? SPACE_PREFIX : (uint8_t)span, .key = key};
}

/* On standard error, so that the output is the same with --stale and without. */
static void print_age(const struct kv *kv, const struct space_answer *a) {
    char age[24] = "null";
    if (a->age_ms != SPACE_AGE_UNKNOWN) {
        (void)snprintf(age, sizeof(age), "%" PRIu64, a->age_ms);
    }
    if (kv->json) {
        fprintf(stderr, "{\"revision\":%s,\"age_ms\":%s}\n", format_json_uint(a->revision).text, age);
    } else if (a->age_ms == SPACE_AGE_UNKNOWN) {
        cli_error("as of revision %" PRIu64 "; this node has not reached the leader since it started", a->revision);
    } else {
        cli_error("as of revision %" PRIu64 "; last contact with the leader %s ms ago", a->revision, age);
    }
}

static int read_keys(struct kv *kv, struct space_keys keys, int (*each)(void *ctx, const struct space_row *row)) {
    struct space_answer a;
    const struct spaces_read r = {
        .space = kv->space, .keys = keys, .revision = kv->revision, .stale = kv->stale, .each = each, .ctx = kv};
    int rc = spaces_read_all(&kv->local, &r, &a);
    if (rc == 0 && kv->stale) {
        print_age(kv, &a);
    }
    return rc;
}

static int kv_get(struct kv *kv) {
    int rc = read_keys(kv, (struct space_keys){.span = SPACE_ONE, .key = space_text_of(kv->key)}, print_value);
    return rc == 0 && !kv->any ? refuse(kv, ERR_NOT_FOUND, "no such key") : rc;
}

static int kv_ls(struct kv *kv) {
    int rc = read_keys(kv, keys_of(kv, SPACE_PREFIX), print_line);
    if (rc == 0 && kv->json) {
        puts(kv->any ? "]" : "[]");
    }
    return rc;
}

/* ---- changing ---------------------------------------------------------------------------------------------------- */

static int change(struct kv *kv, struct space_step step, struct space_answer *a) {
    struct rows_reader rows;
    struct space_step steps[3] = {step};
    uint32_t count = 1;
    if (kv->lease_ms != 0) {
        steps[count++] = (struct space_step){
            .when = SPACE_THEN, .kind = SPACE_GRANT, .keys.span = SPACE_PREFIX, .number = kv->lease_ms};
    }
    if (kv->if_absent || kv->conditional) {
        steps[count++] =
            (struct space_step){.kind = SPACE_IF_CHANGED, .keys.key = step.keys.key, .number = kv->revision};
    }
    int rc = spaces_ask_once(&kv->local, kv->space, kv->id, steps, count, a, &rows);
    if (rc != 0 || a->held) {
        return rc;
    }
    return refuse(kv, ERR_PRECONDITION,
                  kv->if_absent ? "the key already exists" : "the key has changed since that revision, or was removed");
}

static int kv_put(struct kv *kv) {
    uint8_t read_in[SPACE_VALUE_MAX + 1];
    const char *given = kv->args.operand_count > 3 ? kv->args.operands[3] : "-";
    struct space_step step = {.when = SPACE_THEN,
                              .kind = SPACE_PUT,
                              .keys.key = space_text_of(kv->key),
                              .number = kv->lease_ms ? LEASE_NEW : kv->lease};
    struct space_answer a;
    int rc = 0;
    step.value = space_bytes_of(given);
    if (strcmp(given, "-") == 0) {
        rc = spaces_read_value(&kv->local, read_in, &step.value.size);
        step.value.bytes = read_in;
    }
    if (rc == 0 && step.value.size > SPACE_VALUE_MAX) {
        char why[SPACE_REASON_SIZE];
        (void)snprintf(why, sizeof(why),
                       "the value has %s%zu bytes, and the limit is %d (32 KiB); store larger data with 'shoal put'",
                       step.value.bytes == read_in ? "at least " : "", step.value.size, SPACE_VALUE_MAX);
        rc = refuse(kv, ERR_TOO_LARGE, why);
    }
    rc = rc ? rc : change(kv, step, &a);
    if (rc == 0 && kv->json) {
        printf("{\"revision\":%s", format_json_uint(a.revision).text);
        if (kv->lease_ms || kv->lease) {
            printf(",\"lease\":%s", format_json_uint(kv->lease_ms ? a.revision : kv->lease).text);
        }
        puts("}");
    } else if (rc == 0 && kv->lease_ms) {
        printf("%" PRIu64 "\n", a.revision);
    }
    return rc;
}

/* Its keys stay for as long again. */
static int kv_renew(struct kv *kv) {
    uint64_t lease;
    if (parse_count(kv->key, 1, INT64_MAX, &lease) != 0) {
        return refuse(kv, ERR_INVALID, "invalid lease: expected the number that 'kv put --lease' printed");
    }
    return spaces_renew_lease(&kv->local, kv->space, lease);
}

static int kv_rm(struct kv *kv) {
    const struct space_step step = {.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys = keys_of(kv, SPACE_ONE)};
    struct space_answer a;
    int rc = change(kv, step, &a);
    if (rc == 0 && a.changes == 0) {
        return refuse(kv, ERR_NOT_FOUND, "no such key");
    }
    if (rc == 0 && kv->json) {
        printf("{\"revision\":%s,\"removed\":%" PRIu32 "}\n", format_json_uint(a.revision).text, a.changes);
    }
    return rc;
}

/* ---- watching ---------------------------------------------------------------------------------------------------- */

/* When the watch was last known to be current, in milliseconds since 1970. */
static void print_time(const char *name, uint64_t age_ms) {
    struct timespec now;
    if (age_ms == SPACE_AGE_UNKNOWN || clock_gettime(CLOCK_REALTIME, &now) != 0) {
        printf(",\"%s\":null", name);
    } else {
        printf(",\"%s\":%" PRIu64, name, (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000 - age_ms);
    }
}

static bool is_reset(const struct space_answer *a) {
    return a->held && a->since == 0;
}

/* One line for each key, and one that says up to where all is told. */
static void print_changes(const struct space_answer *a, struct rows_reader *rows) {
    struct space_row row;
    if (is_reset(a)) {
        puts("{\"reset\":true}");
    }
    while (rows_next(rows, &row) == 0) {
        spaces_print_json(stdout, &row);
        putchar('\n');
    }
    if (a->status != 0) {
        fputs("{\"cut_off\":true", stdout);
    } else {
        printf("{\"since\":%s,\"until\":%s,\"incarnation\":%s%s", format_json_uint(a->since).text,
               format_json_uint(a->revision).text, format_json_uint(a->incarnation).text,
               a->held ? a->more ? ",\"listing\":true" : ",\"listed\":true" : "");
    }
    print_time(a->status ? "cut_off_since_ms" : "as_of_ms", a->age_ms);
    puts("}");
    (void)fflush(stdout);
}

static int kv_watch(struct kv *kv) {
    struct interrupt in;
    const struct client_message m = {
        .kind = CLIENT_WATCH,
        .u.space = {.name = space_text_of(kv->space), .keys = keys_of(kv, SPACE_ONE), .revision = kv->revision}};
    struct client_message answer;
    struct rows_reader rows;
    interrupt_open(&in);
    kv->local.interrupt_fd = in.fd;
    int rc = local_send(&kv->local, &m);
    while (rc >= 0 && !ferror(stdout) && (rc = local_expect(&kv->local, CLIENT_CHANGES, &answer, &rows)) == 0) {
        const struct space_answer *a = &answer.u.answer;
        if (!is_reset(a) && a->since != kv->revision) {
            rc = refuse(kv, ERR_PROTOCOL, "the node skipped revisions; resume with --at and the last 'until'");
            break;
        }
        kv->revision = a->revision;
        print_changes(a, &rows);
    }
    interrupt_close(&in);
    return rc;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

#define CONDITIONS (OPTION_BIT(OPTION_IF_ABSENT) | OPTION_BIT(OPTION_IF_REVISION))

static const struct kv_verb {
    const char *name;
    int least, most; /* operands, with the verb */
    int (*run)(struct kv *kv);
    uint32_t refused, ignored; /* options */
} verbs[] = {{"get", 3, 3, kv_get, CONDITIONS, OPTION_BIT(OPTION_ID) | OPTION_BIT(OPTION_PREFIX)},
             {"put", 3, 4, kv_put, OPTION_BIT(OPTION_AT), OPTION_BIT(OPTION_STALE) | OPTION_BIT(OPTION_PREFIX)},
             {"rm", 3, 3, kv_rm, OPTION_BIT(OPTION_AT) | OPTION_BIT(OPTION_IF_ABSENT), OPTION_BIT(OPTION_STALE)},
             {"ls", 2, 3, kv_ls, CONDITIONS, OPTION_BIT(OPTION_ID)},
             {"watch", 2, 3, kv_watch, CONDITIONS, OPTION_BIT(OPTION_ID) | OPTION_BIT(OPTION_STALE)},
             {"renew", 3, 3, kv_renew, CONDITIONS, ~OPTION_BIT(OPTION_JSON)}};

static const struct kv_verb *verb_of(const char *name) {
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
        if (strcmp(verbs[i].name, name) == 0) {
            return &verbs[i];
        }
    }
    return NULL;
}

/* A lease that there is by its number, or a new one by its time. */
static int take_lease(struct kv *kv) {
    kv->lease = kv->lease_ms = 0;
    if (parse_count(optarg, 1, INT64_MAX, &kv->lease) == 0) {
        return CLI_END;
    }
    return spaces_parse_lease(optarg, &kv->lease_ms) == 0
               ? CLI_END
               : cli_refuse(&kv->args, "kv: --lease %s: expected a time from 2s to 24h, or a lease number", optarg);
}

static int take_option(struct kv *kv, int option) {
    kv->given |= OPTION_BIT(option);
    if (option == OPTION_LEASE) {
        return take_lease(kv);
    }
    if (option == OPTION_ID) {
        kv->id = optarg;
        return verb_options_need_value(&kv->args, "--id", optarg);
    }
    if (option == OPTION_BEFORE) {
        kv->before = optarg;
        return spaces_check_key(&kv->args, optarg);
    }
    kv->json |= option == OPTION_JSON;
    kv->if_absent |= option == OPTION_IF_ABSENT;
    kv->conditional |= option == OPTION_IF_REVISION;
    kv->prefix |= option == OPTION_PREFIX;
    kv->stale |= option == OPTION_STALE;
    bool numbered = option == OPTION_IF_REVISION || option == OPTION_AT;
    return numbered && parse_count(optarg, 1, INT64_MAX, &kv->revision) != 0
               ? cli_refuse(&kv->args, "kv: invalid revision '%s': expected a number as shown by --json", optarg)
               : CLI_END;
}

/* NULL: the command is over. */
static const struct kv_verb *check(struct kv *kv) {
    if (cli_expect_operands(&kv->args, 1, 4) == CLI_STOP) {
        return NULL;
    }
    const struct kv_verb *verb = verb_of(kv->args.operands[0]);
    if (!verb) {
        (void)cli_refuse(&kv->args, "kv: unknown subcommand '%s': expected get, put, rm, ls, watch or renew",
                         kv->args.operands[0]);
        return NULL;
    }
    if (cli_expect_operands(&kv->args, verb->least, verb->most) == CLI_STOP) {
        return NULL;
    }
    if ((kv->lease || kv->lease_ms) && verb->run != kv_put) {
        (void)cli_refuse(&kv->args, "kv: --lease applies only to 'put'");
        return NULL;
    }
    if (kv->if_absent && kv->conditional) {
        (void)cli_refuse(&kv->args, "kv: give --if-absent or --if-revision, not both");
        return NULL;
    }
    if (verb_options_check(&kv->args, "with this subcommand", kv->given & verb->refused, kv->given & verb->ignored) ==
        CLI_STOP) {
        return NULL;
    }
    if (kv->before && (kv->prefix || (verb->run != kv_ls && verb->run != kv_watch))) {
        (void)cli_refuse(&kv->args, "kv: --before applies only to 'ls' and 'watch', and not with --prefix");
        return NULL;
    }
    kv->space = kv->args.operands[1];
    kv->key = kv->args.operand_count > 2 ? kv->args.operands[2] : "";
    bool needs_key = kv->key[0] != '\0' || verb->least == 3;
    return spaces_check_name(&kv->args, kv->space) == CLI_STOP             ? NULL
           : needs_key && spaces_check_key(&kv->args, kv->key) == CLI_STOP ? NULL
                                                                           : verb;
}

static int kv_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {"if-absent", no_argument, NULL, OPTION_IF_ABSENT},
                                            {"if-revision", required_argument, NULL, OPTION_IF_REVISION},
                                            {"prefix", no_argument, NULL, OPTION_PREFIX},
                                            {"before", required_argument, NULL, OPTION_BEFORE},
                                            {"at", required_argument, NULL, OPTION_AT},
                                            {"stale", no_argument, NULL, OPTION_STALE},
                                            {"id", required_argument, NULL, OPTION_ID},
                                            {"lease", required_argument, NULL, OPTION_LEASE},
                                            {0}};
    struct kv kv = {.args = {.command = &command_kv,
                             .argc = argc,
                             .argv = argv,
                             .short_options = CLI_SHORT_OPTIONS,
                             .long_options = options}};
    for (int option; (option = cli_next(&kv.args)) != CLI_END;) {
        if (option == CLI_STOP || take_option(&kv, option) == CLI_STOP) {
            return kv.args.exit;
        }
    }
    const struct kv_verb *verb = check(&kv);
    if (!verb) {
        return kv.args.exit;
    }
    int rc = local_open(&kv.local, command_kv.name, kv.args.dir, -1);
    rc = rc ? rc : verb->run(&kv);
    int exit_code = rc ? local_complain(&kv.local, rc) : cli_finish_output();
    local_close(&kv.local);
    return exit_code;
}

const struct cli_command command_kv = {
    .name = "kv",
    .summary = "read, write and watch keys in a space",
    .usage = "  shoal kv [-d DIR] [--json] get SPACE KEY [--at REVISION | --stale]\n"
             "  shoal kv [-d DIR] [--json] put SPACE KEY [VALUE] [--if-absent | --if-revision REVISION]\n"
             "           [--lease TIME|LEASE] [--id ID]\n"
             "  shoal kv [-d DIR] [--json] rm SPACE KEY [--prefix] [--if-revision REVISION] [--id ID]\n"
             "  shoal kv [-d DIR] [--json] ls SPACE [PREFIX | KEY --before END] [--at REVISION | --stale]\n"
             "  shoal kv [-d DIR] watch SPACE [KEY [--prefix | --before END]] [--at REVISION]\n"
             "  shoal kv [-d DIR] renew SPACE LEASE\n\n"
             "  --if-absent             Write only if the key does not exist.\n"
             "  --if-revision REVISION  Write or remove only if the key was last changed at REVISION.\n"
             "  --lease TIME|LEASE      Attach the key to a new lease of TIME (2s to 24h) and print the lease's\n"
             "                          number, or attach it to an existing lease. The key is removed when the\n"
             "                          lease expires; 'renew' restarts the lease's time.\n"
             "  --id ID                 Set an idempotency key: a retry of the same change within 24 hours\n"
             "                          returns the first result, even if that was a refusal.\n"
             "  --prefix                Select all keys that start with KEY. 'rm' removes at most 4096 at once.\n"
             "  --before END            Select the keys from KEY up to, but not including, END.\n"
             "  --at REVISION           Read as of REVISION, or watch the changes after it. A space keeps its\n"
             "                          history for 10 minutes, and at most 10000 changes.\n"
             "  --stale                 Read the local replica without a quorum, and print its age on standard\n"
             "                          error (with --json: {revision, age_ms}).\n"
             "  --json                  Print {key, value, revision, created, version}.\n"
             "  -d, --data DIR          Use the node with this data directory.\n\n"
             "A space is an ordered map of keys. It is named like a file and is created by its first write.\n"
             "Every change gets a revision number, and all clients see the changes in that order. VALUE is at most\n"
             "32 KiB; if it is missing or -, it is read from standard input.\n\n"
             "'watch' prints one JSON object per change; a removed key has \"removed\": true. After each batch, and\n"
             "every five seconds, it prints {since, until, incarnation, as_of_ms}: the output is complete up to\n"
             "revision 'until' and time 'as_of_ms' (milliseconds since 1970, or null if unknown). 'since' is the\n"
             "previous 'until'. While the node has no quorum, it prints {cut_off, cut_off_since_ms}. A watch ends\n"
             "when its node stops; resume it on any node with --at and the last 'until'.\n\n"
             "Without --at, or if that revision is no longer kept, or if the space was removed, 'watch' prints\n"
             "{\"reset\": true} and lists all keys, ending with \"listed\": true. Discard cached keys at a reset, and\n"
             "do not resume from an 'until' that precedes the end of the listing.\n\n"
             "The exit status is 3 if the key or space does not exist, 4 if a condition failed, and 8 if the\n"
             "outcome is unknown. Use --id to make a retry after status 8 safe.\n",
    .run = kv_run,
};
