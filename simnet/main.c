/* shoal-simnet: runs whole swarms under faults, from seeds or scenarios. */
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "crypto/check.h"
#include "crypto/identity.h"
#include "crypto/minmax.h"
#include "crypto/noise.h"
#include "node/wire/client.h"
#include "simnet/absences/absences.h"
#include "simnet/disasters/disaster.h"
#include "simnet/disasters/rollbacks.h"
#include "simnet/runner/minimize.h"
#include "simnet/runner/options.h"
#include "simnet/runner/pool.h"
#include "simnet/scenarios/scenario.h"
#include "simnet/world/sim.h"

#define SHRINK_SECONDS 600

struct job_options {
    struct run_options run;
    uint64_t first, last;
    uint32_t jobs, shrink_seconds;
    bool twice, verbose, shrink, list;
    const char **scenarios; /* Their names. */
    size_t scenario_count;  /* 0 for seeded runs. */
    const char *pattern;    /* Selects histories of absences; or NULL. */
    struct absence_names *absences;
    const char *rollback_pattern; /* Selects cases of rollbacks; or NULL. */
    struct rollback_names *rollbacks;
    bool records;
    bool failed; /* Some run has failed. */
    bool metrics;
    struct metrics sum; /* Over all runs. */
};

static void usage(FILE *out) {
    fputs("usage: shoal-simnet --seed N | --seeds A..B\n"
          "       shoal-simnet SCENARIO... | --scenarios | --list\n"
          "       shoal-simnet --absences PATTERN [--record]\n"
          "       shoal-simnet --rollbacks PATTERN\n" OPTIONS_HELP
          "  --jobs N        Run N seeds at once, each in its own process (default 1).\n"
          "  --schedule      Print the faults and the clients' requests and responses, one per line.\n"
          "  --history       Print the requests and responses of space clients as JSON lines.\n"
          "  --metrics       Print the metrics of all nodes and runs at the end, as `shoal metrics` does.\n"
          "                  Counters are summed; a gauge shows the highest final value of any node.\n"
          "  --twice         Run every seed twice and compare the hashes.\n"
          "  --trace         Print every event on standard error.\n"
          "  --verbose       Print details of each run on standard error.\n"
          "  --shrink        Search for a smaller run that fails like this seed.\n"
          "  --scenarios     Run all scenarios with the given seeds (default 1).\n"
          "  --list          List the scenarios and what each one tests.\n"
          "  --disaster NAME Run only this kind of disaster, in a swarm that the seed chooses.\n"
          "  --absences PATTERN\n"
          "                  Run the histories of absent hosts whose names match, such as 'one/*'.\n"
          "  --record        Print their rows for simnet/absences/baseline.txt instead.\n"
          "  --rollbacks PATTERN\n"
          "                  Run the cases of restarts and rollbacks whose names match, such as 'one/3:*'.\n"
          "  --limit N       Limit --shrink to N seconds of real time (default 600).\n",
          out);
    fputs("disasters:", out);
    for (size_t i = 0; disaster_name(i); i++) {
        fprintf(out, " %s", disaster_name(i));
    }
    fputc('\n', out);
}

static void print_trace(void *ctx, uint64_t now_us, const char *line) {
    (void)ctx;
    fprintf(stderr, "%4" PRIu64 ".%06" PRIu64 " %s\n", now_us / SIM_SECOND, now_us % SIM_SECOND, line);
}

/* Flushes each line, so that it is not lost if the process dies. */
static void print_schedule(void *ctx, uint64_t now_us, const char *line) {
    (void)ctx;
    printf("%4" PRIu64 ".%06" PRIu64 " %s\n", now_us / SIM_SECOND, now_us % SIM_SECOND, line);
    fflush(stdout);
}

static double wall_seconds(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* ---- runs -------------------------------------------------------------------------------------------------------- */

/* Prints the counts that show which situations a run has reached. */
static void print_counts(const struct run_result *r) {
    const struct metrics *m = &r->metrics;
    const uint64_t *refused = m->disk_refusals;
    printf(" elections=%" PRIu64 " commits=%" PRIu64 " snapshots=%" PRIu64 " repaired=%" PRIu64, m->raft_elections_won,
           m->raft_commits, m->snapshots_installed, m->chunks_repaired);
    printf(" coded=written:%" PRIu64 ",swapped:%" PRIu64 ",decoded:%" PRIu64, m->chunks_coded_written,
           m->chunks_swapped, m->chunks_decoded);
    printf(" lost=%" PRIu32 " clock_boots=%" PRIu32, r->lost_files, r->clock_boots);
    printf(" transactions=%" PRIu64 " changes=%" PRIu64 " turns=%" PRIu64 " trades=%" PRIu64, r->transactions,
           r->revisions, r->turns, r->trades);
    printf(" passages=%" PRIu64 " deliveries=%" PRIu64 " registrations=%" PRIu64, r->passages, r->deliveries,
           r->registrations);
    printf(" compacted=%" PRIu32, r->compacted_files);
    printf(" full_disk=%s", refused[DISK_LOG] + refused[DISK_META] + refused[DISK_CHUNKS] > 0 ? "yes" : "no");
    printf(" no_space=log:%" PRIu64 ",meta:%" PRIu64 ",chunks:%" PRIu64 "\n", refused[DISK_LOG], refused[DISK_META],
           refused[DISK_CHUNKS]);
}

static bool report(struct job_options *o, const struct run_options *run, const struct run_result *r, double wall) {
    char verdict[RUN_REASON_SIZE + 8] = "pass";
    uint64_t seed = run->seed;
    metrics_add(&o->sum, &r->metrics);
    if (!r->passed) {
        snprintf(verdict, sizeof(verdict), "FAIL(%s)", r->reason);
    }
    if (o->records && r->passed) {
        return true;
    }
    if (run->absence) {
        printf("absence=%s ", run->absence);
    }
    if (run->rollback) {
        printf("rollback=%s operator=%" PRIu32 " ", run->rollback, r->operator_steps);
    }
    if (run->scenario) {
        printf("scenario=%s ", run->scenario);
    }
    printf("seed=%" PRIu64 " result=%s hash=%016" PRIx64 " simulated=%.1fs wall=%.2fs", seed, verdict, r->hash,
           (double)r->simulated_us / SIM_SECOND, wall);
    print_counts(r);
    fflush(stdout);
    if (o->verbose) {
        fprintf(stderr,
                "seed=%" PRIu64 " events=%" PRIu64 " calls=%" PRIu64 " responded=%" PRIu64 " open=%" PRIu64
                " put=%" PRIu64 " bytes\n",
                seed, r->events, r->calls, r->responded, r->pending, r->bytes_put);
    }
    return r->passed;
}

/* The disaster has a swarm of its own, so that it replays quickly and leaves the ordinary run as it is. */
static void add_disaster(const struct run_options *options, struct run_result *result) {
    struct run_options drawn = *options;
    struct run_result after;
    drawn.disaster = disaster_of_seed(options->seed);
    if (!drawn.disaster || !result->passed) {
        return;
    }
    result->passed = false; /* The process may die. */
    disaster_play(&drawn, &after);
    result->hash ^= after.hash;
    result->passed = after.passed;
    if (!after.passed) {
        result->checker = after.checker;
        snprintf(result->reason, sizeof(result->reason), "--disaster %.24s: %.210s", drawn.disaster, after.reason);
    }
}

static void run_once(const struct run_options *options, struct run_result *result) {
    if (options->scenario) {
        scenario_play(options, result);
    } else if (options->absence) {
        absences_play(options, result);
    } else if (options->rollback) {
        rollbacks_play(options, result);
    } else if (options->disaster) {
        disaster_play(options, result);
    } else {
        run_seed(options, result);
        add_disaster(options, result);
    }
}

static void run_twice(const struct run_options *options, struct run_result *result) {
    struct run_options quiet = *options;
    struct run_result again;
    run_once(options, result);
    quiet.schedule = NULL;
    run_once(&quiet, &again);
    if (again.hash != result->hash && result->passed) {
        result->passed = false;
        result->checker = RUN_TWICE;
        snprintf(result->reason, sizeof(result->reason), "two runs differ: %016" PRIx64, again.hash);
    }
}

static bool run_one(struct job_options *o) {
    struct run_result result;
    double began = wall_seconds();
    struct run_options run = o->run;
    run.scenario = o->scenario_count > 0 ? o->scenarios[0] : NULL;
    (o->twice ? run_twice : run_once)(&run, &result);
    return report(o, &run, &result, wall_seconds() - began);
}

/* The scenarios or histories, each of which runs with every seed. */
static size_t count_subjects(const struct job_options *o) {
    if (o->rollbacks) {
        return o->rollbacks->count;
    }
    return o->absences ? o->absences->count : MAX(o->scenario_count, 1);
}

static bool next_seed(void *ctx, size_t number, struct run_options *out) {
    const struct job_options *o = ctx;
    uint64_t seeds = o->last - o->first + 1;
    if (number / seeds >= count_subjects(o)) {
        return false;
    }
    options_copy(&o->run, out);
    out->seed = o->first + number % seeds;
    out->scenario = o->scenario_count > 0 ? o->scenarios[number / seeds] : NULL;
    out->absence = o->absences ? o->absences->names[number / seeds] : NULL;
    out->rollback = o->rollbacks ? o->rollbacks->names[number / seeds] : NULL;
    return true;
}

static bool seed_done(void *ctx, const struct pool_run *run) {
    struct job_options *o = ctx;
    o->failed = !report(o, &run->options, &run->result, run->wall_seconds) || o->failed;
    return true;
}

static bool run_range(struct job_options *o) {
    struct pool pool = {
        .jobs = o->jobs, .next = next_seed, .done = seed_done, .play = o->twice ? run_twice : run_once, .ctx = o};
    if (o->records) {
        pool.play = absences_record;
    }
    return pool_play(&pool) && !o->failed;
}

static bool run_absences(struct job_options *o) {
    o->absences = calloc(1, sizeof(*o->absences));
    CHECK(o->absences);
    if (o->records) {
        absences_list_possible(o->pattern, o->absences);
    } else {
        absences_list_recorded(o->pattern, o->absences);
    }
    if (o->absences->count == 0) {
        fprintf(stderr, "shoal-simnet: no history matches '%s'; see simnet/absences/baseline.txt\n", o->pattern);
        return false;
    }
    return run_range(o);
}

static bool run_rollbacks(struct job_options *o) {
    o->rollbacks = calloc(1, sizeof(*o->rollbacks));
    CHECK(o->rollbacks);
    rollbacks_list(o->rollback_pattern, o->rollbacks);
    if (o->rollbacks->count == 0) {
        fprintf(stderr, "shoal-simnet: no case matches '%s'; see simnet/disasters/README.md\n", o->rollback_pattern);
        return false;
    }
    return run_range(o);
}

/* ---- options ----------------------------------------------------------------------------------------------------- */

static bool range(const char *text, struct job_options *o) {
    const char *dots = strstr(text, "..");
    char *first = !dots ? NULL : strndup(text, (size_t)(dots - text));
    bool good = first && options_number(first, 0, UINT64_MAX - 1, &o->first) &&
                options_number(dots + 2, o->first, UINT64_MAX - 1, &o->last);
    if (!first) {
        fprintf(stderr, "shoal-simnet: '%s' is not a range A..B\n", text);
    }
    o->run.seed = o->first; /* For a range of one seed. */
    free(first);
    return good;
}

static bool take_option(int option, const char *text, struct job_options *o) {
    uint64_t value = 0;
    switch (option) {
    case 'r':
        return range(text, o);
    case 's':
        return options_take(option, text, &o->run) && (o->first = o->last = o->run.seed, true);
    case 'j':
        return options_number(text, 1, POOL_JOBS_MAX, &value) && (o->jobs = (uint32_t)value, true);
    case 'i':
        return options_number(text, 1, UINT32_MAX, &value) && (o->shrink_seconds = (uint32_t)value, true);
    case 't':
        o->run.trace = print_trace;
        return true;
    case 'l':
        o->run.schedule = print_schedule;
        return true;
    case 'D':
        o->run.disaster = text;
        return disaster_exists(text);
    case 'B':
        o->pattern = text;
        return true;
    case 'K':
        o->rollback_pattern = text;
        return true;
    case 'R':
        return (o->records = true);
    case 'H':
        o->run.history = stdout;
        return true;
    case '2':
        return (o->twice = true);
    case 'v':
        return (o->verbose = true);
    case 'M':
        return (o->metrics = true);
    case 'x':
        return (o->shrink = true);
    case 'L':
        return (o->list = true);
    case 'S':
        o->scenario_count = 0;
        while (o->scenario_count < scenario_count()) {
            o->scenarios[o->scenario_count] = scenario_at(o->scenario_count)->name;
            o->scenario_count++;
        }
        return true;
    default:
        return options_take(option, text, &o->run);
    }
}

static bool take_options(int argc, char **argv, struct job_options *o) {
    static const struct option options[] = {
        OPTIONS_OF_A_RUN,
        {"seeds", required_argument, NULL, 'r'},
        {"jobs", required_argument, NULL, 'j'},
        {"schedule", no_argument, NULL, 'l'},
        {"history", no_argument, NULL, 'H'},
        {"trace", no_argument, NULL, 't'},
        {"twice", no_argument, NULL, '2'},
        {"verbose", no_argument, NULL, 'v'},
        {"metrics", no_argument, NULL, 'M'},
        {"shrink", no_argument, NULL, 'x'},
        {"scenarios", no_argument, NULL, 'S'},
        {"disaster", required_argument, NULL, 'D'},
        {"absences", required_argument, NULL, 'B'},
        {"rollbacks", required_argument, NULL, 'K'},
        {"record", no_argument, NULL, 'R'},
        {"list", no_argument, NULL, 'L'},
        {"limit", required_argument, NULL, 'i'},
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0},
    };
    int option;
    while ((option = getopt_long(argc, argv, "h", options, NULL)) != -1) {
        if (option == 'h') {
            usage(stdout);
            exit(0);
        }
        if (!take_option(option, optarg, o)) {
            return false;
        }
    }
    for (; optind < argc && o->scenario_count < scenario_count(); optind++) {
        if (!scenario_find(argv[optind])) {
            fprintf(stderr, "shoal-simnet: unknown scenario '%s'; see --list\n", argv[optind]);
            return false;
        }
        o->scenarios[o->scenario_count++] = argv[optind];
    }
    if (o->records && !o->pattern) {
        return false;
    }
    bool one = o->first == o->last && o->scenario_count == 0 && !o->run.disaster && !o->pattern && !o->rollback_pattern;
    return optind == argc && o->first <= o->last && (one || !o->shrink);
}

static void list_scenarios(void) {
    for (size_t i = 0; i < scenario_count(); i++) {
        printf("%-24s %s\n", scenario_at(i)->name, scenario_at(i)->summary_line);
    }
}

static void print_metrics(const struct metrics *sum) {
    struct buf text;
    buf_init(&text, FRAME_MAX);
    (void)metrics_write_page(sum, 0, &text);
    (void)fwrite(text.bytes, 1, text.size, stdout);
    buf_release(&text);
}

static bool play(struct job_options *o) {
    if (o->list) {
        list_scenarios();
        return true;
    }
    if (!noise_aesgcm_available()) {
        fputs("shoal-simnet: this processor has no AES instructions, so simulated nodes do not use AES-GCM; runs "
              "behave as on other machines, but their hashes differ\n",
              stderr);
    }
    if (o->shrink) {
        return minimize(&o->run, o->jobs, o->shrink_seconds);
    }
    if (o->pattern) {
        return run_absences(o);
    }
    if (o->rollback_pattern) {
        return run_rollbacks(o);
    }
    return o->first == o->last && o->scenario_count <= 1 ? run_one(o) : run_range(o);
}

int main(int argc, char **argv) {
    struct job_options o = {.jobs = 1, .first = 1, .shrink_seconds = SHRINK_SECONDS};
    int rc = 2;
    options_init(&o.run);
    o.last = o.first;
    o.run.seed = o.first;
    o.scenarios = calloc(scenario_count(), sizeof(*o.scenarios));
    if (!o.scenarios || crypto_init() != 0) {
        fputs("shoal-simnet: out of memory, or libsodium failed to initialize\n", stderr);
        rc = 1;
    } else if (take_options(argc, argv, &o)) {
        rc = play(&o) ? 0 : 1;
        if (o.metrics) {
            print_metrics(&o.sum);
        }
    } else {
        usage(stderr);
    }
    options_release(&o.run);
    free(o.absences);
    free(o.rollbacks);
    free(o.scenarios);
    return rc;
}
