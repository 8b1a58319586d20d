/* shoal import: copies the files of a stopped 8c580d7 swarm into the swarm of the local node. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/local/datadir_advice.h"
#include "cli/term/options.h"
#include "node/datadir/format_check.h"
#include "cli/tree/copy/worker_pool.h"
#include "node/datadir/datadir.h"
#include "cli/daemon/import_report.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/threads.h"

#define LARGE_TRANSFERS_MAX 8 /* at a time; each holds one chunk in memory */

struct import_command {
    struct cli_args *args;
    struct import_options options;
    struct old_swarm *swarm;
    bool has_node;
    bool is_measuring; /* The import will meet the same corruption again. */
    struct worker_pool workers;
    struct progress progress;
    struct sys_semaphore large_transfers;
    pthread_mutex_t lock; /* guards the following */
    struct import_report report;
    int stopped; /* the exit status of an error that every further file would meet too */
};

struct import_job {
    struct old_file file;
    uint8_t content[];
};

static int read_options(struct import_command *c) {
    if (cli_parse(c->args, c) == CLI_STOP) {
        return CLI_STOP;
    }
    c->report.dry_run = c->options.dry_run;
    if (c->args->operand_count == 0) {
        return cli_refuse(c->args, "import: give the data directories of the old nodes");
    }
    return CLI_END;
}

/* ---- before the first file --------------------------------------------------------------------------------------- */

static bool is_importable(const char *dir) {
    char message[DATADIR_ERROR_MAX];
    if (access(dir, R_OK | X_OK) != 0) {
        int error = errno;
        cli_error("%s: %s%s", dir, strerror(error), error == EACCES ? ": run the import as its owner or as root" : "");
        return false;
    }

    enum compatibility found = compatibility_of_directory(dir, message, sizeof(message));
    if (found == COMPATIBILITY_UNSUPPORTED) {
        cli_error("%s", message);
    } else if (found == COMPATIBILITY_CURRENT && datadir_is_node(dir)) {
        cli_error("%s is not in the format of shoal " IMPORT_RELEASE
                  " and needs no import: start it with 'shoal node%s'",
                  dir, DIR_OPTION(dir));
    } else if (found == COMPATIBILITY_CURRENT) {
        cli_error("%s is not a data directory: give the directory that contains identity, log/, meta/ and chunks/",
                  dir);
    }
    return found == COMPATIBILITY_IMPORTABLE;
}

/* Reading the old directories can take long, so a missing node is reported first. */
static int find_node(struct import_command *c) {
    struct shoal *shoal;
    TRY(cli_connect(c->args, &(const struct cli_connect_params){.lazy = c->options.dry_run}, -1, &shoal));
    const int rc = shoal_finish(shoal_connect(shoal));
    shoal_close(shoal);
    c->has_node = rc == 0;
    if (rc == ERR_UNREACHABLE && c->options.dry_run) {
        cli_log("import: no node is running in %s, so this dry run cannot check for existing names", c->args->dir);
        return CLI_DONE;
    }
    return cli_report_last(rc);
}

static void corruption_found(void *ctx, const char *message) {
    struct import_command *c = ctx;
    if (!c->is_measuring) {
        progress_clear(&c->progress);
        cli_warning("%s", message);
    }
}

static int open_swarm(struct import_command *c) {
    const struct old_swarm_params params = {c->args->operands, (size_t)c->args->operand_count, corruption_found, c};
    char error[OLD_MESSAGE_MAX];
    for (size_t i = 0; i < params.dir_count; i++) {
        if (!is_importable(params.dirs[i])) {
            return CLI_FAILED;
        }
    }
    TRY(find_node(c));
    if (old_swarm_open(&params, error, &c->swarm) != 0) {
        cli_error("%s", error);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

static bool has_stopped(struct import_command *c) {
    pthread_mutex_lock(&c->lock);
    bool stopped = c->stopped != CLI_DONE;
    pthread_mutex_unlock(&c->lock);
    return stopped;
}

static void import_file(struct import_command *c, const struct old_file *file, struct shoal *shoal) {
    struct import_transfer transfer = {
        .options = &c->options, .swarm = c->swarm, .file = file, .shoal = shoal, .progress = &c->progress};
    if (has_stopped(c)) {
        return;
    }
    enum import_result result = import_transfer_run(&transfer);
    progress_finish(&c->progress, (struct progress_amount){1, file->size});
    pthread_mutex_lock(&c->lock);
    import_report_file(&c->report, &transfer, result);
    if (transfer.status == ERR_NO_SPACE || cli_exit_of(transfer.status) == CLI_UNAVAILABLE) {
        c->stopped = cli_exit_of(transfer.status);
    }
    pthread_mutex_unlock(&c->lock);
}

static int run_job(void *ctx, struct pool_worker *worker, void *data) {
    struct import_command *c = ctx;
    struct import_job *job = data;
    if (!job->file.is_inline) {
        sys_semaphore_wait(&c->large_transfers);
    }
    import_file(c, &job->file, worker->shoal);
    if (!job->file.is_inline) {
        sys_semaphore_post(&c->large_transfers);
    }
    free(job);
    return CLI_DONE; /* the report counts failures */
}

static bool submit_file(void *ctx, const struct old_file *file) {
    struct import_command *c = ctx;
    if (!c->has_node) {
        import_file(c, file, NULL);
        return true;
    }
    struct import_job *job = malloc(sizeof(*job) + file->content.size);
    CHECK(job);
    job->file = *file;
    memcpy(job->content, file->content.bytes, file->content.size);
    job->file.content.bytes = job->content;
    if (!pool_submit(&c->workers, job)) {
        return false;
    }
    return !has_stopped(c);
}

static bool measure_file(void *ctx, const struct old_file *file) {
    struct progress_amount *total = ctx;
    total->files++;
    total->bytes += file->size;
    return true;
}

static void begin_progress(struct import_command *c) {
    struct progress_amount total = {0};
    if (c->progress.enabled) {
        c->is_measuring = true;
        old_swarm_each_file(c->swarm, measure_file, &total);
        c->is_measuring = false;
        progress_begin(&c->progress, total);
    }
}

static int import_files(struct import_command *c) {
    const struct pool_params params = {.args = c->args, .interrupt_fd = -1, .work = run_job, .drop = free, .ctx = c};
    sys_semaphore_init(&c->large_transfers, LARGE_TRANSFERS_MAX);
    CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
    begin_progress(c);
    import_report_begin(&c->report);
    pool_start(&c->workers, &params);
    old_swarm_each_file(c->swarm, submit_file, c);
    int stopped = pool_finish(&c->workers);
    progress_clear(&c->progress);
    pthread_mutex_destroy(&c->lock);
    sys_semaphore_release(&c->large_transfers);
    return import_report_end(&c->report, c->swarm, stopped ? stopped : c->stopped);
}

static int import_run(struct cli_args *args) {
    struct import_command *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->args = args;
    progress_init(&c->progress, command_import.name, PROGRESS_SIZE_UNKNOWN);
    int exit_code;
    if (read_options(c) == CLI_STOP) {
        exit_code = c->args->exit;
    } else {
        exit_code = open_swarm(c);
    }
    if (c->swarm) {
        exit_code = import_files(c);
        old_swarm_close(c->swarm);
    }
    free(c);
    return exit_code;
}

static const struct cli_option options[] = {
    {"dry-run", 'n', NULL, "Read and verify every old file, but store nothing. Works without a node.",
     CLI_FLAG(struct import_command, options.dry_run)},
    {"verbose", 'v', NULL, "Print the name of every file.", CLI_FLAG(struct import_command, report.verbose)},
    {"overwrite", 0, NULL, "Replace existing files that have the same name and different content.",
     CLI_FLAG(struct import_command, options.overwrite)},
    {"json", 0, NULL,
     "Print {files: [{name, old_name, size, result, unconfirmed, error}], swarm, complete, dry_run, stored, "
     "replaced, unchanged, conflict, failed, renamed, size, arcs: {total, unconfirmed, corrupt, missing}, "
     "incomplete_buckets, absent_nodes}.",
     CLI_FLAG(struct import_command, report.json)},
    {0}};

const struct cli_command command_import = {
    .name = "import",
    .summary = "copy the files of a stopped swarm of commit 8c580d7 into this swarm",
    .synopsis = "  shoal import [-d DIR] [-n] [-v] [--overwrite] [--json] OLD_DIR...\n",
    .options = options,
    .location_help = "Store the files through the running node in DIR.",
    .description =
        "Stop all nodes of the old swarm, and give the data directory of each as an OLD_DIR. Copies and\n"
        "read-only mounts work, and the directories are never changed. Writes that are only in the journal\n"
        "after a crash are included. Each file is read back from the new swarm and compared.\n\n"
        "A file that exists with the same content is skipped, so running the command again resumes an\n"
        "interrupted import. The old time of storing becomes the file's modification time. In a name that\n"
        "ends in a slash, that slash becomes %2F; the command prints each such name, and keeps the old name\n"
        "in the metadata key imported-from.\n\n"
        "The exit status is 0 only if every file of the old swarm is now stored. It is 1 if a file failed,\n"
        "or if the directories hold no quorum of some arc; the readable files are still stored, and the\n"
        "output names the arcs and the nodes to add. It is 4 if the only problem is existing names with\n"
        "different content, and 5 if the new swarm is unavailable.\n",
    .keeps_history = true,
    .run = import_run,
};
