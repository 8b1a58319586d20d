/* shoal queue: pushes values to a work queue, and processes them. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/coord/key_format.h"
#include "cli/coord/lock_run.h"
#include "cli/coord/space_args.h"
#include "cli/proc/process.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "node/system/system.h"

#define GRACE_MS 10000 /* after --wait; a script needs the result more than a punctual end */
#define RETRY_DELAY_MS 1000
#define TRIES_MAX 1000000

struct queue {
    struct cli_args *args;
    struct shoal *shoal; /* closing it frees the operation of a subcommand */
    const char *name;
    const char *id; /* of a push; NULL: none */
    struct shoal_queue_options options;
    uint64_t wait_ms, grace_ms, receipt;
    enum supervisor_background background;
    bool json;
};

/* ---- subcommands; each returns the exit status ------------------------------------------------------------------- */

static int queue_push(struct queue *q) {
    const struct shoal_txn_result *result;
    struct space_value value;
    int exit_code = space_args_read_value(q->args, q->args->operand_count > 2 ? q->args->operands[2] : NULL, &value);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    struct shoal_op *op = shoal_queue_push(q->shoal, q->name, value.bytes, value.size, q->id);
    int rc = shoal_txn_result(op, &result);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    if (q->json) {
        JSON_LINE(stdout, json_big_uint("revision", result->revision));
    }
    return cli_finish_output();
}

static void print_job(const struct queue *q, const struct shoal_queue_job *job) {
    if (!q->json) {
        if (job->receipt != 0) {
            printf("%" PRIu64 " %" PRIu64 "\n", job->receipt, job->tries);
        }
        (void)fwrite(job->value, 1, job->value_size, stdout);
        return;
    }
    JSON_LINE(stdout, key_format_value(job->value, job->value_size),
              json_if(job->receipt != 0, json_big_uint("receipt", job->receipt)),
              json_if(job->receipt != 0, json_uint("try", job->tries)));
}

static int queue_pop(struct queue *q) {
    const struct shoal_queue_job *job;
    struct shoal_op *op = shoal_queue_pop(q->shoal, q->name, q->wait_ms, &q->options);
    int rc = shoal_queue_job(op, &job);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    (void)signal(SIGPIPE, SIG_IGN);
    print_job(q, job);
    if (fflush(stdout) == 0 && !ferror(stdout)) {
        return CLI_DONE;
    }

    /* The value has left the queue without reaching the caller, so put it back. */
    const int error = errno;
    rc = shoal_finish(shoal_kv_put(q->shoal, job->space, job->key, job->value, job->value_size, NULL));
    cli_error("queue pop: cannot write standard output: %s; %s", strerror(error),
              rc ? "the value may be lost" : "the value was returned to the queue");
    return CLI_FAILED;
}

static int queue_take(struct queue *q) {
    const struct shoal_queue_job *job;
    q->options.by_receipt = true;
    struct shoal_op *op = shoal_queue_take(q->shoal, q->name, q->wait_ms, &q->options);
    int rc = shoal_queue_job(op, &job);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    print_job(q, job);
    return cli_finish_output();
}

/* Both 'ack' and 'nack'. */
static int queue_settle(struct queue *q) {
    const bool done = strcmp(q->args->operands[0], "ack") == 0;
    struct shoal_op *op = shoal_queue_settle(q->shoal, q->name, q->receipt,
                                             done ? SHOAL_QUEUE_DONE : SHOAL_QUEUE_FAILED, q->options.retry_delay_ms);
    int rc = shoal_wait(op);
    if (rc == SHOAL_ERR_EXPIRED) {
        return cli_report(op, SHOAL_ERR_PRECONDITION);
    }
    if (rc != 0) {
        return cli_report(op, rc);
    }
    if (q->json) {
        JSON_LINE(stdout, json_bool("done", done));
    }
    return cli_finish_output();
}

static int queue_ls(struct queue *q) {
    const struct shoal_key *item;
    struct shoal_op *op = shoal_queue_list(q->shoal, q->name, &q->options);
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int rc;

    while ((rc = shoal_key_next(op, &item)) == 0) {
        if (q->json) {
            key_format_json(&list, item);
        } else {
            format_name(stdout, item->value, item->value_size);
            putchar('\n');
        }
    }
    if (rc == SHOAL_DONE && q->json) {
        json_end(&list);
    }
    if (rc < 0) {
        return cli_report(op, rc);
    }
    return cli_finish_output();
}

/* Sets errno on failure. */
static bool make_stdin(int fd, const struct shoal_queue_job *job) {
    if (!sys_write_all(fd, job->value, job->value_size)) {
        return false;
    }
    if (lseek(fd, 0, SEEK_SET) != 0) {
        return false;
    }
    return dup2(fd, STDIN_FILENO) == STDIN_FILENO;
}

/* The value becomes standard input, and the number of the try becomes SHOAL_TRY. */
static bool pass_job(const struct shoal_queue_job *job) {
    char tries[24];
    (void)snprintf(tries, sizeof(tries), "%" PRIu64, job->tries);
    int fd = -1;
    if (setenv("SHOAL_TRY", tries, 1) == 0) {
        fd = process_memory_file("value", O_CLOEXEC);
    }
    bool passed = false;
    if (fd >= 0) {
        passed = make_stdin(fd, job);
    }
    if (!passed) {
        cli_error("queue pop: %s", strerror(errno));
    }
    sys_close(fd);
    return passed;
}

/* 'pop' with a COMMAND. */
static int queue_work(struct queue *q) {
    const struct shoal_queue_job *job;
    struct lock_events events;
    struct shoal_op *op = shoal_queue_take(q->shoal, q->name, q->wait_ms, &q->options);
    int exit_code = LOCK_EXIT_FAILED;
    int rc = shoal_queue_job(op, &job);
    if (rc != 0) {
        (void)cli_report(op, rc);
        if (rc == SHOAL_ERR_NOT_FOUND) {
            return LOCK_EXIT_TIMEOUT;
        }
        if (rc == SHOAL_ERR_EXPIRED) {
            return LOCK_EXIT_LOST;
        }
        return LOCK_EXIT_FAILED;
    }

    if (lock_events_open(&events, q->shoal, -1) && pass_job(job)) {
        exit_code = lock_run_command(&(const struct lock_run_params){.args = q->args,
                                                                     .events = &events,
                                                                     .lock = op,
                                                                     .is_job = true,
                                                                     .name = q->name,
                                                                     .ttl_ms = q->options.ttl_ms,
                                                                     .argv = q->args->operands + 2,
                                                                     .grace_ms = q->grace_ms,
                                                                     .background = q->background});
    }
    lock_events_close(&events);
    return exit_code;
}

/* ---- the command ------------------------------------------------------------------------------------------------- */

typedef int queue_verb(struct queue *q);

static queue_verb *verb_of(struct queue *q) {
    const char *verb = q->args->operands[0];
    if (strcmp(verb, "ack") == 0 || strcmp(verb, "nack") == 0) {
        bool has_receipt =
            q->args->operand_count == 3 && parse_count(q->args->operands[2], 1, INT64_MAX, &q->receipt) == 0;
        return has_receipt ? queue_settle : NULL;
    }
    if (strcmp(verb, "take") == 0) {
        return q->args->operand_count == 2 && !q->options.failed ? queue_take : NULL;
    }
    if (strcmp(verb, "push") == 0 && q->args->operand_count <= 3) {
        return queue_push;
    }
    if (strcmp(verb, "pop") == 0 && q->args->operand_count == 2) {
        return queue_pop;
    }
    if (strcmp(verb, "pop") == 0 && q->args->operand_count > 2 && !q->options.failed) {
        return queue_work;
    }
    if (strcmp(verb, "ls") == 0 && q->args->operand_count == 2) {
        return queue_ls;
    }
    return NULL;
}

static int check_options(struct queue *q, queue_verb *run) {
    const char *effective;
    if (run == queue_push) {
        effective = "json id";
    } else if (run == queue_pop) {
        effective = "json failed wait";
    } else if (run == queue_ls) {
        effective = "json failed";
    } else if (run == queue_take) {
        effective = "json wait ttl tries";
    } else if (run == queue_settle) {
        effective = "json retry-delay";
    } else {
        effective = "json wait ttl tries retry-delay grace background";
    }
    return cli_check_options(q->args, "with this subcommand", 0, cli_given_except(q->args, effective));
}

static int execute(struct queue *q, queue_verb *run) {
    int exit_code = cli_connect(q->args, &(const struct cli_connect_params){.no_thread = true}, -1, &q->shoal);
    if (exit_code != CLI_DONE) {
        return run == queue_work ? (int)LOCK_EXIT_FAILED : exit_code;
    }
    exit_code = run(q);
    shoal_close(q->shoal);
    return exit_code;
}

static int queue_run(struct cli_args *args) {
    struct queue q = {
        .args = args,
        .options = {.size = sizeof(q.options), .ttl_ms = SHOAL_TTL_DEFAULT_MS, .retry_delay_ms = RETRY_DELAY_MS},
        .grace_ms = SUPERVISOR_NEVER};
    if (cli_parse(args, &q) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 2, args->argc, "push, pop, take, ack, nack or ls, and NAME") == CLI_STOP) {
        return args->exit;
    }

    q.options.grace_ms = q.wait_ms > 0 ? GRACE_MS : 0;
    queue_verb *run = verb_of(&q);
    q.name = args->operands[1];
    if (!run) {
        return cli_refuse(args, "queue: expected 'push NAME [VALUE]', 'pop NAME [-- COMMAND...]', 'take NAME', "
                                "'ack|nack NAME RECEIPT' or 'ls NAME'");
    }
    if (args->after_dashes == 0 && run == queue_pop) {
        return cli_refuse(args, "queue: the command after -- is missing");
    }
    if (check_options(&q, run) == CLI_STOP) {
        return args->exit;
    }
    if (space_args_check_object(args, "queue", q.name) == CLI_STOP) {
        return args->exit;
    }
    return execute(&q, run);
}

#define INVALID                                                                                \
    .refusal = "queue: invalid value '{value}': --ttl takes 2s to 24h, --tries 1 to 1000000, " \
               "--retry-delay 0s to 24h, --wait and --grace a time"

static const struct cli_option options[] = {
    {"id", 0, "ID", "Set an idempotency key: a retry of the same push within 24 hours adds nothing.",
     CLI_TEXT(struct queue, id), .nonempty = true},
    {"ttl", 0, "TIME",
     "Deliver the value again if this worker is unreachable for TIME, or does not acknowledge a 'take' within TIME "
     "(2s to 24h; default 15s).",
     CLI_DURATION(struct queue, options.ttl_ms, SHOAL_TTL_MIN_MS, SHOAL_TTL_MAX_MS), INVALID},
    {"tries", 0, "N", "Move a value to the failed list after N tries (default 5).",
     CLI_COUNT(struct queue, options.tries, 1, TRIES_MAX), INVALID},
    {"wait", 0, "TIME", "Wait up to TIME for a value (default: do not wait).",
     CLI_DURATION(struct queue, wait_ms, 0, UINT64_MAX), INVALID},
    {"retry-delay", 0, "TIME",
     "Do not deliver a value again for TIME after a failed COMMAND or a 'nack' (0s to 24h; default 1s). The worker "
     "pauses for TIME, or 1s if TIME is 2s or more, so that a broken worker cannot fail a whole queue at once.",
     CLI_DURATION(struct queue, options.retry_delay_ms, 0, SHOAL_TTL_MAX_MS), INVALID},
    {"grace", 0, "TIME", "Kill COMMAND's processes TIME after a SIGTERM, as in 'shoal lock'.",
     CLI_DURATION(struct queue, grace_ms, 0, UINT64_MAX), INVALID},
    {"background", 0, "HOW", "Choose to 'wait' for (default), 'kill' or 'keep' processes outliving COMMAND.",
     CLI_FIELD(lock_run_read_background, enum supervisor_background, struct queue, background)},
    {"failed", 0, NULL, "Pop or list the failed values.", CLI_FLAG(struct queue, options.failed)},
    {"json", 0, NULL,
     "Print {revision} for push, {value} for pop, {value, receipt, try} for take, and {done} for ack and nack.",
     CLI_FLAG(struct queue, json)},
    {0}};

const struct cli_command command_queue = {
    .name = "queue",
    .summary = "push values to a work queue and process them",
    .synopsis = "  shoal queue [-d DIR] [--json] push NAME [VALUE] [--id ID]\n"
                "  shoal queue [-d DIR] pop NAME [--wait TIME] [--ttl TIME] [--tries N] [--retry-delay TIME]\n"
                "              [--grace TIME] [--background HOW] -- COMMAND...\n"
                "  shoal queue [-d DIR] [--json] pop NAME [--wait TIME] [--failed]\n"
                "  shoal queue [-d DIR] [--json] take NAME [--wait TIME] [--ttl TIME] [--tries N]\n"
                "  shoal queue [-d DIR] [--json] ack|nack NAME RECEIPT [--retry-delay TIME]\n"
                "  shoal queue [-d DIR] [--json] ls NAME [--failed]\n",
    .options = options,
    .description =
        "Values are delivered first in, first out. VALUE is at most 32 KiB; if it is missing or -, it is read\n"
        "from standard input.\n\n"
        "'pop' with a COMMAND passes the value on standard input and removes it if COMMAND exits with 0.\n"
        "Otherwise the value keeps its position and is retried. A value may thus be processed more than once,\n"
        "but by one worker at a time. SHOAL_TRY holds the number of the try. The exit status is that of\n"
        "COMMAND, 75 if no value is available, and otherwise as for 'shoal lock'.\n\n"
        "'pop' without a COMMAND prints the value and removes it. 'take' prints a line with a receipt and the\n"
        "number of the try, then the value. Both exit with 3 if no value is available. 'ack' removes a taken\n"
        "value and 'nack' returns it for a retry; both exit with 4 if the receipt has expired.\n\n"
        "Examples:\n\n"
        "    shoal queue push thumbnails photos/1.raw\n"
        "    shoal queue pop thumbnails -- ./job.sh\n",
    .run = queue_run,
};
