/* shoal reclaim: gives the running swarm the data that only old disks or backups have. */
#include <libgen.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/recovery/reclaim/run.h"
#include "cli/recovery/lost_check.h"
#include "cli/term/connect.h"
#include "cli/term/interrupt.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define SIGNAL_POLL_MS 100

static bool lacks_leader(struct shoal *shoal) {
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(shoal, false);
    const bool lacks = shoal_status_result(op, &swarm) == 0 && swarm->arcs_leaderless > 0;
    shoal_op_free(op);
    return lacks;
}

static int take_sources(struct reclaim_run *r) {
    const struct cli_args *args = r->args;
    for (int i = 0; i < args->operand_count; i++) {
        if (!archive_exists(args->operands[i])) {
            TRY(old_disks_add(&r->disks, args->operands[i]));
        }
    }
    rescue_warn_of_links(r->disks.sources, r->disks.count);
    r->gap = lost_check_await_rebuild(r->shoal);
    if (r->disks.count > 0) {
        TRY(old_disks_repair(&r->disks, &r->gap, &r->lost));
    }

    if (r->gap && lacks_leader(r->shoal)) {
        return CLI_UNAVAILABLE; /* The comparison would only time out. */
    }
    TRY(swarm_past_read(r->shoal, &r->past));
    if (r->disks.count > 0) {
        TRY(reclaim_directories(r));
    }
    for (int i = 0; i < args->operand_count; i++) {
        if (archive_exists(args->operands[i])) {
            TRY(reclaim_backup(r, args->operands[i]));
        }
    }
    return CLI_DONE;
}

static int reclaim_in_scratch(struct reclaim_run *r, const char *scratch) {
    TRY(cli_connect(r->args, NULL, -1, &r->shoal));
    r->holdings.shoal = r->shoal;
    int rc = old_disks_open(&r->disks, r->shoal, scratch);
    if (rc == CLI_DONE) {
        rc = take_sources(r);
        old_disks_close(&r->disks);
    }
    rc = reclaim_conclude(r, rc);
    digest_map_clear(&r->seen);
    holdings_clear(&r->holdings);
    swarm_past_release(&r->past);
    shoal_close(r->shoal);
    return rc;
}

/* The scratch directory has a copy of all names, small files and secrets, so a signal must not leave it behind. */
struct scratch_guard {
    char path[PATH_MAX];
    struct interrupt interrupt;
    atomic_bool is_done;
};

static void *guard_scratch(void *ctx) {
    struct scratch_guard *guard = ctx;
    while (!guard->is_done && !interrupt_came(guard->interrupt.fd)) {
        (void)poll(NULL, 0, SIGNAL_POLL_MS);
    }
    (void)rescue_empty_directory(guard->path);
    (void)rmdir(guard->path);
    interrupt_close(&guard->interrupt);
    return NULL;
}

/* The path itself need not exist yet. */
static bool lies_within(const char *path, const char *directory) {
    char copy[PATH_MAX], inner[PATH_MAX], outer[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", path);
    if (!realpath(directory, outer) || (!realpath(path, inner) && !realpath(dirname(copy), inner))) {
        return false;
    }
    const size_t size = strlen(outer);
    return strncmp(inner, outer, size) == 0 && (inner[size] == '/' || inner[size] == '\0');
}

static int check_options(struct cli_args *args, const struct reclaim_options *o) {
    if (o->save_to && (o->yes || o->undecided || o->accepts_grants || o->added_keys)) {
        return cli_refuse(args,
                          "reclaim: --save-to adds nothing to the swarm, so it takes none of the options for that");
    }
    for (int i = 0; o->save_to && i < args->operand_count; i++) {
        if (lies_within(o->save_to, args->operands[i])) {
            return cli_refuse(args, "reclaim: --save-to needs a directory outside %s", args->operands[i]);
        }
    }
    return CLI_END;
}

static int reclaim_main(struct cli_args *args) {
    struct reclaim_run r = {.args = args};
    struct scratch_guard guard = {0};
    pthread_t thread;
    if (cli_parse(args, &r.options) == CLI_STOP ||
        cli_need_operands(args, 1, COMBINE_SOURCES_MAX, "SOURCE, a data directory or a backup") == CLI_STOP ||
        check_options(args, &r.options) == CLI_STOP) {
        return args->exit;
    }
    if (rescue_make_temporary(guard.path, sizeof(guard.path)) != 0) {
        return CLI_FAILED;
    }
    interrupt_open(&guard.interrupt);
    CHECK(pthread_create(&thread, NULL, guard_scratch, &guard) == 0);
    const int rc = reclaim_in_scratch(&r, guard.path);
    guard.is_done = true;
    CHECK(pthread_join(thread, NULL) == 0);
    return rc;
}

static const struct cli_option options[] = {
    {"yes", 0, NULL, "Add the files and keys that the swarm has lost.", CLI_FLAG(struct reclaim_options, yes)},
    {"undecided", 0, NULL, "Include those that it may have removed on purpose.",
     CLI_FLAG(struct reclaim_options, undecided)},
    {"accept-grants", 0, NULL, "Accept S3 grants that only one side of a bucket has.",
     CLI_FLAG(struct reclaim_options, accepts_grants)},
    {"add-keys", 0, "NAME,...", "Also add these S3 keys, with their rights.",
     CLI_TEXT(struct reclaim_options, added_keys)},
    {"save-to", 0, "BACKUP", "Write all that the swarm lacks into a new backup instead.",
     CLI_TEXT(struct reclaim_options, save_to)},
    {0}};

const struct cli_command command_reclaim = {
    .name = "reclaim",
    .summary = "take lost data back from old disks and backups",
    .synopsis = "  shoal reclaim [-d DIR] [--yes] [--undecided] [--accept-grants] [--add-keys NAME,...] SOURCE...\n"
                "  shoal reclaim [-d DIR] --save-to BACKUP SOURCE...\n",
    .options = options,
    .description =
        "SOURCE is the data directory of a stopped node, a bare directory of chunks, or a backup. It is only\n"
        "read. Name all sources at once, because a file's name, chunks and shards may lie on different disks.\n\n"
        "The command repairs the files that 'shoal lost' lists. It then shows the files, old versions and\n"
        "keys that only the sources have. With --yes it adds the lost ones, as 'shoal restore --merge' does:\n"
        "it replaces nothing, and a file that differs becomes NAME.conflict-TAG. Files that were removed on\n"
        "purpose stay removed. It needs space for a copy of the metadata in $TMPDIR or /var/tmp.\n\n"
        "It compares names and content. It compares permissions, locks and tags only while a loss is pending.\n"
        "Status 0 means that the sources can be erased. It is 7 if they have data that the swarm lacks, or if\n"
        "files remain lost, and 5 if the nodes have not finished their check or a rebuild after a minute.\n"
        "The manual page reclaim.md has an example.\n",
    .encryption = SHOAL_ENCRYPTION_CIPHERTEXT,
    .keeps_history = true,
    .run = reclaim_main,
};
