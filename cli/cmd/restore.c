/* shoal restore: loads a snapshot of `shoal backup` into a new swarm. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/backup/load.h"
#include "cli/backup/maintain.h"
#include "cli/jobs/job_print.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"

#define POOL_KEY_START "[\"space\",\"jobs/" /* of the catalogue's entries for the space of a pool */
#define POOL_WAIT_MS 30000

enum { OPTION_JSON = 256, OPTION_VERIFY, OPTION_SNAPSHOT, OPTION_SKIP_CORRUPT };

struct restore_options {
    bool json, skip_corrupt;
    uint64_t number; /* 0: the newest */
};

static int read_snapshot(const struct archive *a, uint64_t number, struct saved_snapshot *s, struct catalog *c) {
    bool exists = false;
    number = number ? number : a->numbers[a->count - 1];
    for (size_t i = 0; i < a->count; i++) {
        exists = exists || a->numbers[i] == number;
    }
    if (!exists) {
        cli_error("%s has no snapshot %" PRIu64 "; 'shoal restore --verify' lists the snapshots", a->path, number);
        return CLI_NOT_FOUND;
    }
    int rc = snapshot_read(a, number, s);
    rc = rc ? rc : catalog_load(a, s, c);
    if (rc != CLI_DONE && a->count > 1) {
        cli_error("find an intact snapshot with --verify, and select it with --snapshot");
    }
    return rc;
}

static int print_result(const struct load_params *p, const struct load_result *result, uint64_t skipped, bool json) {
    fputs(json ? "{" : "restored ", stdout);
    maintain_print_snapshot(p->snapshot, p->catalog, json);
    if (json) {
        printf(",\"resumed\":%s,\"sent_bytes\":%s,\"corrupt_versions\":%" PRIu64 "}",
               result->resumed ? "true" : "false", format_json_uint(result->sent_bytes).text, skipped);
    } else if (skipped > 0) {
        printf("; skipped corrupt versions %" PRIu64, skipped);
    }
    putchar('\n');
    return cli_finish_output();
}

/* A job's signature names its swarm, so the agents of this one refuse it. */
static void note_jobs_of_pool(struct shoal *s, const char *pool) {
    const struct shoal_job_info *job;
    struct shoal_op *view = shoal_op_set_wait(shoal_pool_watch(s, pool), POOL_WAIT_MS);
    const int rc = shoal_pool_next(view, NULL);
    for (size_t i = 0; rc == 0 && shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        if (!job_state_is_final(job->state)) {
            cli_error(
                "note: job %s in pool %s will not run until you submit it again; 'shoal job show' has its options",
                job->spec->name, pool);
        }
    }
    shoal_op_free(view);
}

static void note_jobs(const struct load_params *p) {
    for (const struct catalog_entry *e = p->catalog->entries; e; e = e->hh.next) {
        struct catalog_item item;
        if (strncmp(e->key, POOL_KEY_START, strlen(POOL_KEY_START)) != 0) {
            continue;
        }
        catalog_item_init(&item, e);
        if (!item.part) {
            note_jobs_of_pool(p->shoal, strchr(item.name, '/') + 1);
        }
        catalog_item_release(&item);
    }
}

static int restore(const struct cli_args *args, const struct restore_options *o) {
    struct archive archive;
    struct saved_snapshot snapshot = {0};
    struct catalog catalog = {0};
    struct load_params p = {.args = args, .archive = &archive, .snapshot = &snapshot, .catalog = &catalog};
    struct load_result result;
    int rc = archive_open(&archive, args->operands[0], ARCHIVE_RESTORE);
    rc = rc ? rc : read_snapshot(&archive, o->number, &snapshot, &catalog);
    const uint64_t skipped =
        rc == CLI_DONE && o->skip_corrupt ? maintain_drop_corrupt(&archive, &snapshot, &catalog) : 0;
    rc = rc ? rc : cli_connect(args, NULL, -1, &p.shoal);
    rc = rc ? rc : load_snapshot(&p, &result);
    rc = rc ? rc : print_result(&p, &result, skipped, o->json);
    if (rc == CLI_DONE) {
        note_jobs(&p);
    }
    shoal_close(p.shoal);
    catalog_clear(&catalog);
    json_decref(snapshot.catalog);
    archive_close(&archive);
    return rc == CLI_DONE && skipped > 0 ? CLI_DEGRADED : rc;
}

static int restore_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {"verify", no_argument, NULL, OPTION_VERIFY},
                                            {"snapshot", required_argument, NULL, OPTION_SNAPSHOT},
                                            {"skip-corrupt", no_argument, NULL, OPTION_SKIP_CORRUPT},
                                            {0}};
    struct cli_args args = {.command = &command_restore,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct restore_options o = {0};
    bool verify = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == OPTION_SNAPSHOT && parse_count(optarg, 1, UINT32_MAX, &o.number) != 0) {
            option = cli_refuse(&args, "restore: --snapshot needs the number of a snapshot, as --verify lists it");
        }
        if (option == CLI_STOP) {
            return args.exit;
        }
        o.json = o.json || option == OPTION_JSON;
        o.skip_corrupt = o.skip_corrupt || option == OPTION_SKIP_CORRUPT;
        verify = verify || option == OPTION_VERIFY;
    }
    if (cli_expect_operands(&args, 1, 1) == CLI_STOP) {
        return args.exit;
    }
    if (verify && (o.skip_corrupt || o.number > 0)) {
        (void)cli_refuse(&args,
                         "restore: --verify checks all snapshots, so it takes neither --snapshot nor --skip-corrupt");
        return args.exit;
    }
    return verify ? maintain_verify(args.operands[0], o.json) : restore(&args, &o);
}

const struct cli_command command_restore = {
    .name = "restore",
    .summary = "load a backup into a new swarm",
    .usage = "  shoal restore [-d DIR] [--snapshot N] [--skip-corrupt] [--json] BACKUP\n"
             "  shoal restore --verify [--json] BACKUP\n"
             "\n"
             "  --snapshot N          Restore snapshot N instead of the newest one.\n"
             "  --skip-corrupt        Leave out file versions that are corrupt in BACKUP, and exit with 7 if any.\n"
             "  --verify              Check every snapshot in BACKUP against its checksums, without a swarm.\n"
             "  --json                Print the result as a JSON object.\n"
             "  -d, --data DIR        Use the node whose data directory is DIR.\n"
             "\n"
             "Loads a snapshot that 'shoal backup' wrote into an empty swarm of any size. Revisions and lock\n"
             "tokens continue above those of the old swarm. Files get new version ids and storage times. Start\n"
             "other clients only afterwards. If the command is interrupted, run it again to resume.\n"
             "\n"
             "Jobs are signed for one swarm, so submit them again; the command lists those that were active.\n"
             "To bring back a removed or replaced file, use 'shoal undo'.\n",
    .run = restore_run,
};
