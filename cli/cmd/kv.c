/* shoal kv: keys and values in a space. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/coord/key_format.h"
#include "cli/coord/space_args.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/system/system.h"

#define LOCK_SPACES "lock/"

struct kv {
    struct cli_args *args;
    struct shoal *shoal;
    const char *space, *key, *before, *id;
    bool json, if_absent, prefix, stale;
    uint64_t revision;        /* --if-revision, --at */
    uint64_t lease, lease_ms; /* --lease: an existing lease, or the TTL of a new one */
};

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* On standard error, so that the output is the same with --stale and without. */
static void print_age(const struct kv *kv, struct shoal_op *op) {
    uint64_t revision, age_ms;
    if (!kv->stale) {
        return;
    }
    if (shoal_kv_revision(op, &revision, &age_ms) != 0) {
        return;
    }
    if (kv->json) {
        JSON_LINE(stderr, json_big_uint("revision", revision),
                  json_or_null(age_ms != SHOAL_AGE_UNKNOWN, json_uint("age_ms", age_ms)));
    } else if (age_ms == SHOAL_AGE_UNKNOWN) {
        cli_log("as of revision %" PRIu64 "; the age of this state is unknown", revision);
    } else {
        cli_log("as of revision %" PRIu64 "; this state is at most %" PRIu64 " ms old", revision, age_ms);
    }
}

static struct shoal_read_options read_options(const struct kv *kv) {
    return *SHOAL_OPTIONS(shoal_read_options, .prefix = kv->prefix, .end = kv->before, .revision = kv->revision,
                          .stale = kv->stale);
}

static int kv_get(struct kv *kv) {
    const struct shoal_read_options options = read_options(kv);
    const struct shoal_key *key;
    struct shoal_op *op = shoal_kv_get(kv->shoal, kv->space, kv->key, &options);
    int rc = shoal_key_next(op, &key);
    if (rc == 0 && kv->json) {
        key_format_json(JSON_TO(stdout), key);
    } else if (rc == 0) {
        (void)fwrite(key->value, 1, key->value_size, stdout);
    }
    print_age(kv, op);
    return cli_report(op, rc);
}

static int kv_ls(struct kv *kv) {
    const struct shoal_read_options options = read_options(kv);
    const struct shoal_key *key;
    struct shoal_op *op = shoal_kv_list(kv->shoal, kv->space, kv->key, &options);
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int rc;

    while ((rc = shoal_key_next(op, &key)) == 0) {
        if (kv->json) {
            key_format_json(&list, key);
        } else {
            format_name(stdout, key->key, key->key_size);
            putchar('\n');
        }
    }
    if (rc == SHOAL_DONE) {
        print_age(kv, op);
    }
    if (rc == SHOAL_DONE && kv->json) {
        json_end(&list);
    }
    return cli_report(op, rc);
}

/* ---- changing ---------------------------------------------------------------------------------------------------- */

static struct shoal_write_options write_options(const struct kv *kv) {
    return *SHOAL_OPTIONS(shoal_write_options, .id = kv->id, .if_absent = kv->if_absent, .if_revision = kv->revision,
                          .lease = kv->lease, .ttl_ms = kv->lease_ms, .prefix = kv->prefix);
}

static int wait_for_result(struct shoal_op *op, const struct shoal_txn_result **ret_result) {
    TRY(shoal_wait(op));
    return shoal_txn_result(op, ret_result);
}

static int kv_put(struct kv *kv) {
    const struct shoal_write_options options = write_options(kv);
    const struct shoal_txn_result *result;
    struct space_value value;
    int exit_code = space_args_read_value(kv->args, kv->args->operand_count > 3 ? kv->args->operands[3] : NULL, &value);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    struct shoal_op *op = shoal_kv_put(kv->shoal, kv->space, kv->key, value.bytes, value.size, &options);
    int rc = wait_for_result(op, &result);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    if (kv->json) {
        const uint64_t lease = kv->lease_ms ? result->revision : kv->lease;
        JSON_LINE(stdout, json_big_uint("revision", result->revision),
                  json_if(kv->lease_ms || kv->lease, json_big_uint("lease", lease)));
    } else if (kv->lease_ms) {
        printf("%" PRIu64 "\n", result->revision);
    }
    return CLI_DONE;
}

static int kv_renew(struct kv *kv) {
    uint64_t lease;
    if (parse_count(kv->key, 1, INT64_MAX, &lease) != 0) {
        cli_error("kv renew %s %s: invalid lease: expected the number that 'kv put --lease' printed", kv->space,
                  kv->key);
        return CLI_FAILED;
    }
    struct shoal_op *op = shoal_lease_renew(kv->shoal, kv->space, lease);
    const int rc = shoal_wait(op);
    if (rc == SHOAL_ERR_EXPIRED) {
        cli_error("kv renew %s %s: the lease has expired, and its keys were deleted; 'kv put --lease TIME' grants a "
                  "new one",
                  kv->space, kv->key);
        return cli_exit_of(rc);
    }
    return cli_report(op, rc);
}

static int kv_rm(struct kv *kv) {
    const struct shoal_write_options options = write_options(kv);
    const struct shoal_txn_result *result;
    struct shoal_op *op = shoal_kv_remove(kv->shoal, kv->space, kv->key, &options);
    int rc = wait_for_result(op, &result);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    if (result->changes == 0) {
        cli_error("kv rm %s %s: no such key", kv->space, kv->key);
        return CLI_NOT_FOUND;
    }
    if (kv->json) {
        JSON_LINE(stdout, json_big_uint("revision", result->revision), json_uint("removed", result->changes));
    }
    return CLI_DONE;
}

/* ---- watching ---------------------------------------------------------------------------------------------------- */

/* When the watch was last known to be current, in milliseconds since 1970. */
static struct json_member time_of(const char *key, uint64_t age_ms) {
    return json_or_null(age_ms != SHOAL_AGE_UNKNOWN, json_uint(key, sys_wall_ms() - age_ms));
}

static void print_event(const struct shoal_watch_event *event) {
    if (event->kind == SHOAL_WATCH_RESET) {
        JSON_LINE(stdout, json_bool("reset", true));
        return;
    }
    if (event->kind == SHOAL_WATCH_KEY) {
        key_format_json(JSON_TO(stdout), event->key);
        return;
    }

    if (event->kind == SHOAL_WATCH_CUT_OFF) {
        JSON_LINE(stdout, json_bool("cut_off", true), time_of("cut_off_since_ms", event->age_ms));
    } else {
        JSON_LINE(stdout, json_big_uint("since", event->since), json_big_uint("until", event->revision),
                  json_big_uint("incarnation", event->incarnation), json_if(event->listing, json_bool("listing", true)),
                  json_if(event->listed, json_bool("listed", true)), time_of("as_of_ms", event->age_ms));
    }
    (void)fflush(stdout);
}

static int kv_watch(struct kv *kv) {
    const struct shoal_read_options options = read_options(kv);
    const struct shoal_watch_event *event;
    struct shoal_op *op = shoal_watch(kv->shoal, kv->space, kv->key, &options);
    struct interrupt interrupt;
    int rc = 0;
    if (strncmp(kv->space, LOCK_SPACES, strlen(LOCK_SPACES)) == 0) {
        cli_warning("the last holder of a lock removes its space, so this watch can miss a brief holder; use "
                    "'shoal elect', whose space stays");
    }
    interrupt_open(&interrupt);
    (void)shoal_set_interrupt(kv->shoal, interrupt.fd);
    while (!ferror(stdout)) {
        rc = shoal_watch_next(op, &event);
        if (rc != 0) {
            break;
        }
        print_event(event);
    }

    (void)shoal_set_interrupt(kv->shoal, -1);
    interrupt_close(&interrupt);
    return cli_report(op, rc);
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

static const struct kv_verb {
    const char *name;
    const char *wanted;            /* the operands that follow it */
    int least, most;               /* operands, with the verb */
    int (*run)(struct kv *kv);     /* returns the exit code; shoal_close frees its operation */
    const char *refused, *ignored; /* options */
} verbs[] = {{"get", "SPACE KEY", 3, 3, kv_get, "if-absent if-revision", "id prefix"},
             {"put", "SPACE KEY [VALUE]", 3, 4, kv_put, "at", "stale prefix"},
             {"rm", "SPACE KEY", 3, 3, kv_rm, "at if-absent", "stale"},
             {"ls", "SPACE", 2, 3, kv_ls, "if-absent if-revision", "id"},
             {"watch", "SPACE", 2, 3, kv_watch, "if-absent if-revision", "id stale"},
             {"renew", "SPACE LEASE", 3, 3, kv_renew, "if-absent if-revision", "id prefix before at stale"}};

static const struct kv_verb *verb_of(const char *name) {
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        if (strcmp(verbs[i].name, name) == 0) {
            return &verbs[i];
        }
    }
    return NULL;
}

/* Takes the number of an existing lease, or the TTL of a new one. */
static int read_lease(const struct cli_value *value) {
    struct kv *kv = value->state;
    kv->lease = kv->lease_ms = 0;
    if (parse_count(value->text, 1, INT64_MAX, &kv->lease) != 0 && !space_args_parse_ttl(value->text, &kv->lease_ms)) {
        return cli_refuse(value->args, "kv: --lease %s: expected a time from 2s to 24h, or a lease number",
                          value->text);
    }
    return CLI_END;
}

static int read_key(const struct cli_value *value) {
    if (space_args_check_key(value->args, value->text) == CLI_STOP) {
        return CLI_STOP;
    }
    return cli_read_text(value);
}

/* NULL: the command is over. */
static const struct kv_verb *check_arguments(struct kv *kv) {
    if (cli_need_operands(kv->args, 1, 4, "get, put, rm, ls, watch or renew") == CLI_STOP) {
        return NULL;
    }

    const struct kv_verb *verb = verb_of(kv->args->operands[0]);
    if (!verb) {
        (void)cli_refuse(kv->args, "kv: unknown subcommand '%s': expected get, put, rm, ls, watch or renew",
                         kv->args->operands[0]);
        return NULL;
    }
    if (cli_need_operands(kv->args, verb->least, verb->most, verb->wanted) == CLI_STOP) {
        return NULL;
    }
    if ((kv->lease || kv->lease_ms) && verb->run != kv_put) {
        (void)cli_refuse(kv->args, "kv: --lease applies only to 'put'");
        return NULL;
    }
    if (kv->if_absent && cli_given(kv->args, "if-revision")) {
        (void)cli_refuse(kv->args, "kv: give --if-absent or --if-revision, not both");
        return NULL;
    }
    if (cli_check_options(kv->args, "with this subcommand", cli_given(kv->args, verb->refused),
                          cli_given(kv->args, verb->ignored)) == CLI_STOP) {
        return NULL;
    }

    const bool takes_range = verb->run == kv_ls || verb->run == kv_watch;
    if (kv->before && (kv->prefix || !takes_range)) {
        (void)cli_refuse(kv->args, "kv: --before applies only to 'ls' and 'watch', and not with --prefix");
        return NULL;
    }

    kv->space = kv->args->operands[1];
    kv->key = kv->args->operand_count > 2 ? kv->args->operands[2] : "";
    bool needs_key = kv->key[0] != '\0' || verb->least == 3;
    if (space_args_check_name(kv->args, kv->space) == CLI_STOP) {
        return NULL;
    }
    if (needs_key && space_args_check_key(kv->args, kv->key) == CLI_STOP) {
        return NULL;
    }
    return verb;
}

static int kv_run(struct cli_args *args) {
    struct kv kv = {.args = args};
    if (cli_parse(args, &kv) == CLI_STOP) {
        return args->exit;
    }
    const struct kv_verb *verb = check_arguments(&kv);
    if (!verb) {
        return args->exit;
    }
    if (verb->run == kv_watch) {
        TRY(cli_connect_lasting(args, &kv.shoal));
    } else {
        TRY(cli_connect(args, NULL, -1, &kv.shoal));
    }
    const int exit_code = verb->run(&kv);
    shoal_close(kv.shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

#define REVISION                                  \
    CLI_COUNT(struct kv, revision, 1, INT64_MAX), \
        .refusal = "kv: invalid revision '{value}': expected a number as shown by --json"

static const struct cli_option options[] = {
    {"if-absent", 0, NULL, "Write only if the key does not exist.", CLI_FLAG(struct kv, if_absent)},
    {"if-revision", 0, "REVISION", "Write or remove only if the key was last changed at REVISION.", REVISION},
    {"lease", 0, "TIME|LEASE",
     "Attach the key to a new lease of TIME (2s to 24h) and print the lease's number, or attach it to an existing "
     "lease. The key is removed when the lease expires; 'renew' restarts the lease's time.",
     .read = read_lease},
    {"id", 0, "ID",
     "Set an idempotency key: a retry of the same change within 24 hours returns the first result, even if that was "
     "a refusal.",
     CLI_TEXT(struct kv, id), .nonempty = true},
    {"prefix", 0, NULL, "Select all keys that start with KEY. 'rm' removes at most 4096 at once.",
     CLI_FLAG(struct kv, prefix)},
    {"before", 0, "END", "Select the keys from KEY up to, but not including, END.",
     CLI_FIELD(read_key, const char *, struct kv, before)},
    {"at", 0, "REVISION",
     "Read as of REVISION, or watch the changes after it. A space keeps its history for 10 minutes, and at most "
     "10000 changes.",
     REVISION},
    {"stale", 0, NULL,
     "Read the local replica without a quorum, and print its age on standard error (with --json: {revision, "
     "age_ms}).",
     CLI_FLAG(struct kv, stale)},
    {"json", 0, NULL, "Print {key, value, revision, created, version}.", CLI_FLAG(struct kv, json)},
    {0}};

const struct cli_command command_kv = {
    .name = "kv",
    .summary = "read, write and watch keys in a space",
    .synopsis = "  shoal kv [-d DIR] [--json] get SPACE KEY [--at REVISION | --stale]\n"
                "  shoal kv [-d DIR] [--json] put SPACE KEY [VALUE] [--if-absent | --if-revision REVISION]\n"
                "           [--lease TIME|LEASE] [--id ID]\n"
                "  shoal kv [-d DIR] [--json] rm SPACE KEY [--prefix] [--if-revision REVISION] [--id ID]\n"
                "  shoal kv [-d DIR] [--json] ls SPACE [PREFIX | KEY --before END] [--at REVISION | --stale]\n"
                "  shoal kv [-d DIR] watch SPACE [KEY [--prefix | --before END]] [--at REVISION]\n"
                "  shoal kv [-d DIR] renew SPACE LEASE\n",
    .options = options,
    .description =
        "A space is an ordered map of keys. It is named like a file and is created by its first write.\n"
        "Every change gets a revision number, and all clients see the changes in that order. VALUE is at most\n"
        "32 KiB; if it is missing or -, it is read from standard input.\n\n"
        "'watch' prints one JSON object per change; a removed key has \"removed\": true. After each batch, and\n"
        "every five seconds, it prints {since, until, incarnation, as_of_ms}: the output is complete up to\n"
        "revision 'until' and time 'as_of_ms' (milliseconds since 1970, or null if unknown). 'since' is the\n"
        "previous 'until'. While the node has no quorum, it prints {cut_off, cut_off_since_ms}. A watch\n"
        "outlasts a restart of its node. After 30 seconds without a node, it exits with status 5; resume it\n"
        "on any node with --at and the last 'until'.\n\n"
        "Without --at, or if that revision is no longer kept, or if the space was removed, 'watch' prints\n"
        "{\"reset\": true} and lists all keys, ending with \"listed\": true. Discard cached keys at a reset, and\n"
        "do not resume from an 'until' that precedes the end of the listing.\n\n"
        "The exit status is 3 if the key or space does not exist, 4 if a condition failed, and 8 if the\n"
        "outcome is unknown. Use --id to make a retry after status 8 safe.\n\n"
        "Examples:\n\n"
        "    shoal kv put app/settings colour blue\n"
        "    shoal kv get app/settings colour\n",
    .run = kv_run,
};
