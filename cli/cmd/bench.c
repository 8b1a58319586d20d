/* shoal bench: measures throughput and latency. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd/bench/bench.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/time_units.h"

#define SECONDS_MAX 86400
#define LEASE_KEYS 100000
#define HISTORY_BUFFER (64 * 1024)

struct bench_options {
    struct bench_params params;
    const char *nodes[BENCH_NODES_MAX]; /* --node */
    uint32_t node_count;
    const char *history;
    char *history_buffer; /* HISTORY_BUFFER bytes */
    uint64_t seconds, timeout_ms, every_ms;
    bool json;
};

static int bench_read_node(const struct cli_value *value) {
    struct bench_options *o = value->state;
    if (value->text[0] == '\0' || o->node_count == BENCH_NODES_MAX - 1) {
        return cli_refuse_value(value);
    }
    o->nodes[o->node_count++] = value->text;
    return CLI_END;
}

static int bench_read_mode(struct cli_args *args, struct bench_params *params) {
    if (cli_need_operands(args, 1, 1, "a workload, such as write or read") == CLI_STOP) {
        return CLI_STOP;
    }
    for (size_t i = 0; i < BENCH_MODES; i++) {
        params->mode = (enum bench_mode)i;
        if (strcmp(args->operands[0], bench_mode_name(params->mode)) == 0) {
            return CLI_END;
        }
    }
    return cli_refuse(
        args,
        "bench: unknown workload '%s'; choose write, read, mixed, counter, txn, lock, handover, lease, expiry or watch",
        args->operands[0]);
}

/* Returns the reason why the options conflict, or NULL if they do not. */
static const char *bench_refusal(const struct bench_options *o) {
    const struct bench_params *params = &o->params;
    if (params->mode == BENCH_TXN && params->keys < 2) {
        return "txn needs --keys 2 or more";
    }
    if (params->mode > BENCH_COUNTER && o->history) {
        return "--history applies only to write, read, mixed and counter";
    }
    if (params->mode != BENCH_TXN && params->own_keys) {
        return "--conflicts applies only to txn";
    }

    const bool uses_spaces = params->mode == BENCH_TXN || params->mode == BENCH_LEASE || params->mode == BENCH_WATCH;
    if (params->spaces && !uses_spaces) {
        return "--spaces applies only to txn, lease and watch";
    }
    if (params->mode == BENCH_HANDOVER && params->clients <= params->keys) {
        return "handover needs more --clients than --keys, so that clients wait";
    }
    if (params->mode == BENCH_LEASE && params->keys > LEASE_KEYS) {
        return "lease takes at most 100000 --keys, because each lease lasts a minute";
    }
    if (params->mode == BENCH_EXPIRY && params->keys > SHOAL_LEASES_MAX) {
        return "expiry takes at most 10000 --keys, the limit of leases in a space";
    }
    if ((params->mode == BENCH_WATCH || params->mode == BENCH_EXPIRY) && params->clients < 2) {
        return "this workload needs at least two --clients: one writes, and one watches";
    }
    return NULL;
}

static int bench_read_options(struct cli_args *args, struct bench_options *o) {
    struct bench_params *params = &o->params;
    if (cli_parse(args, o) == CLI_STOP) {
        return CLI_STOP;
    }
    if (bench_read_mode(args, params) == CLI_STOP) {
        return CLI_STOP;
    }
    params->own_keys = cli_given(args, "conflicts");
    params->duration_ns = o->seconds * NS_PER_SECOND;
    params->every_ns = o->every_ms * NS_PER_MS;
    params->timeout_ns = o->timeout_ms * NS_PER_MS;
    if (args->swarm && o->node_count > 0) {
        return cli_refuse(args, "bench: -s and --node exclude each other");
    }

    const char *refusal = bench_refusal(o);
    if (refusal) {
        return cli_refuse(args, "bench: %s", refusal);
    }
    if (params->mode == BENCH_EXPIRY) {
        params->spaces = 1;
    }
    params->args = args;

    /* The default swarm is used only if no node is named. */
    if (args->dir_given || o->node_count == 0) {
        params->dirs[params->dir_count++] = NULL;
    }
    for (uint32_t i = 0; i < o->node_count; i++) {
        params->dirs[params->dir_count++] = o->nodes[i];
    }
    return CLI_END;
}

/* ---- the result -------------------------------------------------------------------------------------------------- */

struct bench_figures {
    double operations, mib;          /* per second */
    double p50, p95, p99, p999, max; /* ms */
    double seconds;
};

static double ms_of(uint64_t ns) {
    return (double)ns / 1e6;
}

static struct bench_figures bench_figures_of(const struct bench_params *params, const struct bench_result *result) {
    struct bench_figures figures = {.seconds = (double)result->elapsed_ns / 1e9};
    if (result->elapsed_ns > 0) {
        figures.operations = (double)result->operations / figures.seconds;
    }
    figures.mib = figures.operations * params->size / (1 << 20);
    figures.p50 = ms_of(histogram_quantile(&result->latency, 500));
    figures.p95 = ms_of(histogram_quantile(&result->latency, 950));
    figures.p99 = ms_of(histogram_quantile(&result->latency, 990));
    figures.p999 = ms_of(histogram_quantile(&result->latency, 999));
    figures.max = ms_of(result->latency.max);
    return figures;
}

static void bench_print_prefix(FILE *out, const struct bench_result *result) {
    fprintf(out, "names     %s, which stay\n", result->prefix);
}

static void bench_print_json(const struct bench_figures *figures, uint64_t errors) {
    struct json_writer writer = json_begin_object(stdout);
    JSON_PUT(&writer, json_fixed("ops_per_second", figures->operations, 1),
             json_fixed("mib_per_second", figures->mib, 3));
    JSON_PUT_OBJECT(&writer, "latency_ms", json_fixed("p50", figures->p50, 3), json_fixed("p95", figures->p95, 3),
                    json_fixed("p99", figures->p99, 3), json_fixed("p999", figures->p999, 3),
                    json_fixed("max", figures->max, 3));
    JSON_PUT(&writer, json_uint("errors", errors), json_fixed("seconds", figures->seconds, 3));
    json_end(&writer);
}

static void bench_print_text(const struct bench_params *params, const struct bench_result *result,
                             const struct bench_figures *figures) {
    static const char *const what[BENCH_MODES] = {"writes",
                                                  "reads",
                                                  "reads and writes, half and half,",
                                                  "counter increments",
                                                  "transfers between counters",
                                                  "locks acquired and released",
                                                  "leases renewed",
                                                  "changes delivered to watchers",
                                                  "locks handed over",
                                                  "writes while the leases expired"};
    bool of_files = params->mode < BENCH_COUNTER;
    char size[FORMAT_SIZE_MAX], mib[32] = "";
    format_size(params->size, size);
    (void)snprintf(mib, sizeof(mib), ", %.1f MiB/s", figures->mib);
    printf("%llu %s%s%s in %.1f s, %u client%s at %u node%s\n", (unsigned long long)result->operations,
           what[params->mode], of_files ? " of " : "", of_files ? size : "", figures->seconds, params->clients,
           params->clients == 1 ? "" : "s", params->dir_count, params->dir_count == 1 ? "" : "s");
    printf("rate      %.0f operations/s%s\n", figures->operations, of_files ? mib : "");
    printf("latency   p50 %.2f ms, p95 %.2f ms, p99 %.2f ms, p99.9 %.2f ms, max %.2f ms\n", figures->p50, figures->p95,
           figures->p99, figures->p999, figures->max);
    printf("errors    %llu", (unsigned long long)result->errors);
    if (result->errors > 0) {
        char error[sizeof(result->error)];
        memcpy(error, result->error, sizeof(error));
        cli_sanitise(error);
        printf(", the last: %s", error);
    }
    putchar('\n');
    bench_print_prefix(stdout, result);
}

static int bench_report(const struct bench_options *o, const struct bench_result *result) {
    struct bench_figures figures = bench_figures_of(&o->params, result);
    if (o->json) {
        bench_print_json(&figures, result->errors);
    } else {
        bench_print_text(&o->params, result, &figures);
    }

    int exit_code = cli_finish_output();
    if (o->json) {
        bench_print_prefix(stderr, result);
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (result->latency.total > 0 || result->errors == 0) {
        return CLI_DONE;
    }
    cli_error("bench: no operation succeeded; the last error: %s", result->error);
    return cli_exit_of(result->status);
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

static int bench_find_nodes(const struct bench_params *params) {
    for (uint32_t i = 0; i < params->dir_count; i++) {
        struct shoal *shoal;
        const int exit_code = bench_connect(params, i, NULL, &shoal);
        shoal_close(shoal);
        if (exit_code != CLI_DONE) {
            return exit_code;
        }
    }
    return CLI_DONE;
}

static int bench_open_history(struct bench_options *o) {
    if (!o->history) {
        return CLI_DONE;
    }
    o->params.history = fopen(o->history, "we");
    if (!o->params.history) {
        cli_error("%s: %s", o->history, strerror(errno));
        return CLI_FAILED;
    }
    o->history_buffer = malloc(HISTORY_BUFFER);
    CHECK(o->history_buffer);
    CHECK(setvbuf(o->params.history, o->history_buffer, _IOFBF, HISTORY_BUFFER) == 0);
    return CLI_DONE;
}

static int bench_close_history(struct bench_options *o) {
    FILE *history = o->params.history;
    if (!history) {
        return CLI_DONE;
    }
    bool failed = ferror(history) != 0;
    if (fclose(history) != 0) {
        failed = true;
    }
    free(o->history_buffer);
    if (!failed) {
        return CLI_DONE;
    }
    cli_error("%s: cannot write the complete history: %s", o->history, strerror(errno));
    return CLI_FAILED;
}

/* Clients fail over to another node, so a run has failed only if no node is reachable. */
static int bench_check_nodes_left(const struct bench_params *params) {
    int exit_code = CLI_UNAVAILABLE;
    for (uint32_t i = 0; i < params->dir_count && exit_code != CLI_DONE; i++) {
        struct shoal *shoal;
        exit_code = bench_connect(params, i, &(const struct cli_connect_params){.quiet = true}, &shoal);
        shoal_close(shoal);
    }
    if (exit_code != CLI_DONE) {
        cli_error("bench: all nodes became unreachable during the run, so the figures are too low; check their logs");
    }
    return exit_code;
}

static int bench_measure(struct bench_options *o, struct bench_result *result) {
    struct interrupt interrupt;
    interrupt_open(&interrupt);
    o->params.interrupt_fd = interrupt.fd;
    int rc = bench_run(&o->params, result);
    int exit_code = cli_exit_of(rc);
    if (rc == 0) {
        exit_code = bench_report(o, result);
        if (exit_code == CLI_DONE && result->errors > 0) {
            exit_code = bench_check_nodes_left(&o->params);
        }
    } else if (rc != ERR_ABORTED) {
        cli_error("bench: %s", result->error);
    }

    int closed = bench_close_history(o);
    interrupt_close(&interrupt);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return closed;
}

static int bench_command_run(struct cli_args *args) {
    struct bench_options o = {
        .params = {.clients = 64, .keys = 10000, .size = 4096}, .seconds = 10, .timeout_ms = 10000};
    if (bench_read_options(args, &o) == CLI_STOP) {
        return args->exit;
    }
    TRY(bench_find_nodes(&o.params));
    TRY(bench_open_history(&o));
    struct bench_result *result = calloc(1, sizeof(*result));
    CHECK(result);
    const int exit_code = bench_measure(&o, result);
    free(result);
    return exit_code;
}

#define EXPECTED(what) .refusal = "bench: --{option} {value}: expected " what

static const struct cli_option options[] = {
    {"node", 0, "DIR", "Also use this node on the same machine; clients are spread over all nodes.",
     .read = bench_read_node, EXPECTED("a data directory; the option may be given at most 63 times")},
    {"size", 0, "SIZE", "Set the size of each file, from 16B to 1MiB (default 4KiB).",
     CLI_SIZE(struct bench_options, params.size, BENCH_SIZE_MIN, BENCH_SIZE_MAX), EXPECTED("a size from 16B to 1MiB")},
    {"clients", 0, "N", "Run N clients, each with one operation in progress (default 64).",
     CLI_COUNT(struct bench_options, params.clients, 1, BENCH_CLIENTS_MAX), EXPECTED("a number from 1 to {most}")},
    {"seconds", 0, "N", "Run for N seconds (default 10).", CLI_COUNT(struct bench_options, seconds, 1, SECONDS_MAX),
     EXPECTED("a number from 1 to {most}")},
    {"keys", 0, "N", "Use N names (default 10000).", CLI_COUNT(struct bench_options, params.keys, 1, BENCH_KEYS_MAX),
     EXPECTED("a number from 1 to {most}")},
    {"spaces", 0, "N", "Spread the keys (txn, lease) or the watchers (watch) over N spaces.",
     CLI_COUNT(struct bench_options, params.spaces, 1, BENCH_KEYS_MAX), EXPECTED("a number from 1 to {most}")},
    {"conflicts", 0, "PERCENT",
     "Make this share of transactions use one shared counter, and the rest each client's own (txn).",
     CLI_COUNT(struct bench_options, params.conflict_percent, 0, 100), EXPECTED("a number from 0 to {most}")},
    {"every", 0, "TIME",
     "Start at most one operation per client in TIME. With lease, each client renews its own lease, which lasts "
     "three times TIME.",
     CLI_DURATION(struct bench_options, every_ms, 1, SECONDS_MAX * 1000ull),
     EXPECTED("a duration such as 500ms or 10s")},
    {"timeout", 0, "TIME", "Count an operation as an error after TIME (default 10s).",
     CLI_DURATION(struct bench_options, timeout_ms, 1, SECONDS_MAX * 1000ull),
     EXPECTED("a duration such as 500ms or 10s")},
    {"history", 0, "FILE",
     "Record each operation as a JSON line, for a linearizability checker: {client, op, key, value, call, return, "
     "result}. value is a file's digest or a counter's sum. Times are monotonic nanoseconds. result is ok, absent, "
     "fail or unknown (then return is null, and the client continues under a new number).",
     CLI_TEXT(struct bench_options, history)},
    {"json", 0, NULL,
     "Print {ops_per_second, mib_per_second, latency_ms: {p50, p95, p99, p999, max}, errors, seconds}.",
     CLI_FLAG(struct bench_options, json)},
    {0}};

const struct cli_command command_bench = {
    .name = "bench",
    .summary = "measure the throughput and latency of a running swarm",
    .synopsis = "  shoal bench [-d DIR] [--node DIR]... [--size SIZE] [--clients N] [--seconds N]\n"
                "              [--keys N] [--spaces N] [--conflicts PERCENT] [--every TIME]\n"
                "              [--timeout TIME] [--history FILE] [--json] WORKLOAD\n",
    .options = options,
    .description = "The workloads are:\n"
                   "  write           Store files durably.\n"
                   "  read            Read files that were stored before the measurement.\n"
                   "  mixed           Read or write with equal probability.\n"
                   "  counter         Increment counters, each in its own space.\n"
                   "  txn             Transfer between two counters in a transaction over both spaces.\n"
                   "  lock            Acquire and release locks, as 'shoal lock' does.\n"
                   "  handover        Like lock, but measure from a release to the next holder's acquisition.\n"
                   "  lease           Renew one-minute leases that were granted before the measurement.\n"
                   "  expiry          Write to a space while --keys leases in it expire within one second, --seconds\n"
                   "                  after the start. Measure until the last one is gone, for at most a minute.\n"
                   "  watch           Change a key from one client, and measure delivery to all the others.\n\n"
                   "A client whose node does not respond moves to the next node. Ctrl-C ends the run and prints the\n"
                   "result so far. The files are not removed: the command prints their prefix under bench/ at the end\n"
                   "(on standard error with --json).\n",
    .run = bench_command_run,
};
