/* Applies one change to many stored names: those below a folder, or the operands of a command. */
#include "cli/cmd/files/batch.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/name_hints.h"
#include "cli/cmd/files/finding.h"
#include "cli/tree/copy/receipt.h"
#include "cli/tree/copy/worker_pool.h"
#include "cli/term/format.h"
#include "cli/term/name_args.h"
#include "cli/term/progress.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/check.h"
#include "crypto/errors.h"

struct batch {
    const struct batch_params *params;
    char prefix[NAMES_TEXT_SIZE];
    struct worker_pool pool;
    struct progress progress;      /* It has no total, because the changes begin during the listing. */
    char last[SHOAL_NAME_MAX + 1]; /* the previous name, or ""; a name's first entry shows whether it is removed */
    bool gone, is_selected, has_job;
    atomic_ullong done;       /* files, without the directories */
    unsigned long long later; /* names without a version from the time of `at_ms` */
    bool is_incomplete;       /* the bucket may have dropped versions of that time */
};

struct batch_job {
    struct shoal_change_options options;
    bool is_counted; /* It is the first change of a file. */
    char name[SHOAL_NAME_MAX + 1];
};

static int check_change(const struct batch_params *params, struct shoal *shoal, const char *name,
                        const struct shoal_change_options *options) {
    if (!params->check) {
        return CLI_DONE;
    }
    return params->check(params->check_ctx, shoal, name, options);
}

static int change_name(void *ctx, struct pool_worker *worker, void *arg) {
    struct batch *b = ctx;
    struct batch_job *job = arg;
    const int refusal = check_change(b->params, worker->shoal, job->name, &job->options);
    if (refusal != CLI_DONE) {
        free(job);
        return refusal;
    }

    int rc = shoal_finish(b->params->change(worker->shoal, job->name, &job->options));
    if (rc == 0 && job->is_counted) {
        b->done++;
        progress_finish(&b->progress, (struct progress_amount){.files = 1});
    }
    if (rc == 0 && b->params->verbose) {
        flockfile(stdout);
        format_planned(b->params->verb, job->name);
        funlockfile(stdout);
    }
    free(job);
    const bool is_outdated = rc == ERR_NOT_FOUND || rc == ERR_PRECONDITION;
    if (is_outdated && !b->params->at_ms) {
        return CLI_DONE;
    }
    if (rc != 0) {
        progress_clear(&b->progress);
    }
    return cli_report_last(rc);
}

static bool submit_name(void *ctx, const struct shoal_file *file) {
    struct batch *b = ctx;
    struct shoal_change_options options = {.size = sizeof(options)};
    bool first = strcmp(b->last, file->name) != 0;

    if (first) {
        b->gone = file->is_old;
        b->has_job = false;
        b->is_selected = !b->params->planned || finding_removes(b->params->planned, file);
        (void)snprintf(b->last, sizeof(b->last), "%s", file->name);
    }
    if (!b->is_selected || !b->params->request(b->params->ctx, file, first, b->gone, &options)) {
        return true;
    }
    if (b->params->dry_run) {
        format_planned(b->params->verb, file->name);
        return true;
    }

    struct batch_job *job = calloc(1, sizeof(*job));
    CHECK(job);
    job->options = options;
    job->is_counted = !b->has_job && !names_is_folder(file->name);
    b->has_job = true;
    memcpy(job->name, b->last, sizeof(job->name));
    return pool_submit(&b->pool, job);
}

static void skip_later(void *ctx, const char *name) {
    struct batch *b = ctx;
    format_planned("skip", name);
    b->later++;
}

static int list_names(struct batch *b, const struct cli_args *args) {
    const struct listing_params names = {.prefix = b->prefix,
                                         .options.old_versions = b->params->versions,
                                         .each = submit_name,
                                         .each_later = skip_later,
                                         .ctx = b};
    return timed_list(args, &names, b->params->at_ms ? *b->params->at_ms : LISTING_NOW, &b->is_incomplete);
}

/* --force does not hide that a file was taken for a folder, a folder for a file, or a name for a pattern. */
static bool may_be_missing(const struct cli_args *args, const struct batch_params *params, const char *name) {
    return params->accepts_missing && !strchr(name, '*') && !names_exist_as_other_kind(args, name);
}

static int report_empty(const struct batch *b, const struct cli_args *args) {
    if (may_be_missing(args, b->params, b->prefix)) {
        return CLI_DONE;
    }
    if (b->params->at_ms) {
        cli_error("%s: nothing below '%s' is kept from that time: see 'shoal ls -lr --versions', or restore a backup",
                  args->command->name, b->prefix);
        return CLI_NOT_FOUND;
    }
    if (!b->params->versions) {
        return names_report_empty_folder(args, b->prefix);
    }
    char hint[HINT_SIZE];
    (void)hint_for_missing(args, b->prefix, hint);
    cli_error("%s: there is nothing below '%s', not even an old version: 'shoal bucket ls' lists the buckets and their "
              "retention%s",
              args->command->name, b->prefix, hint);
    return CLI_NOT_FOUND;
}

static int summarize(const struct batch *b, const struct cli_args *args, int exit_code) {
    unsigned long long failed = b->pool.failed;
    if (exit_code == CLI_DONE && b->last[0] == '\0') {
        return report_empty(b, args);
    }

    if (b->later > 0) {
        cli_warning("the skipped files (%llu) have no version from that time: they are newer, were deleted then "
                    "and have come back, or only a backup can restore them",
                    b->later);
    }
    if (b->params->receipt) {
        b->params->receipt->replaced += b->done;
    }
    if (!b->params->dry_run && !b->params->quiet) {
        printf("%llu %s", b->done, b->params->done);
        if (failed > 0) {
            printf("; %llu failed", failed);
        }
        putchar('\n');
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (failed > 0) {
        return CLI_FAILED;
    }
    TRY(cli_finish_output());
    return b->later > 0 || b->is_incomplete ? CLI_DEGRADED : CLI_DONE;
}

int batch_run(struct cli_args *args, const struct batch_params *params) {
    struct batch *b = calloc(1, sizeof(*b));
    CHECK(b);
    b->params = params;
    if (names_read_folder(args, args->operands[0], b->prefix) == CLI_STOP) {
        free(b);
        return args->exit;
    }

    progress_init(&b->progress, b->prefix, PROGRESS_SIZE_UNKNOWN);
    b->progress.enabled &= !params->quiet && !params->verbose;
    pool_start(&b->pool, &(const struct pool_params){
                             .args = args, .interrupt_fd = -1, .work = change_name, .drop = free, .ctx = b});
    int exit_code = list_names(b, args);
    int failed = pool_finish(&b->pool);
    progress_clear(&b->progress);
    exit_code = summarize(b, args, exit_code ? exit_code : failed);
    free(b);
    return exit_code;
}

int batch_run_operands(struct cli_args *args, const struct batch_params *params,
                       const struct shoal_change_options *options) {
    char stored[NAMES_TEXT_SIZE];
    const char *name;
    struct shoal *shoal;
    for (int i = 0; i < args->operand_count; i++) {
        if (names_read_stored(args, args->operands[i], stored, &name) == CLI_STOP) {
            return args->exit;
        }
    }

    int exit_code = cli_connect(args, NULL, -1, &shoal);
    for (int i = 0; shoal && i < args->operand_count; i++) {
        CHECK(names_read_stored(args, args->operands[i], stored, &name) == CLI_END);
        const int refusal = check_change(params, shoal, name, options);
        if (refusal != CLI_DONE) {
            exit_code = exit_code == CLI_DONE ? refusal : exit_code;
            continue;
        }
        struct shoal_op *op = params->change(shoal, name, options);
        int rc = shoal_wait(op);
        if (rc == 0 && params->receipt) {
            receipt_add_removed(params->receipt, name);
        }
        if (rc == SHOAL_ERR_NOT_FOUND && may_be_missing(args, params, name)) {
            rc = 0;
        }
        if (exit_code == CLI_DONE) {
            exit_code = hint_report(args, name, op, rc);
        } else {
            (void)cli_report(op, rc);
        }
        shoal_op_free(op);
        if (rc == SHOAL_ERR_CLOSED || rc == SHOAL_ERR_TIMEOUT) {
            break;
        }
    }
    shoal_close(shoal);
    return exit_code;
}
