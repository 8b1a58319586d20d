/* shoal rescue --repair: lists the metadata that a stopped node has lost, and lets it continue without that. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/recovery/rescue_internal.h"
#include "cli/local/datadir_advice.h"
#include "cli/term/command.h"
#include "crypto/errors.h"
#include "node/base/remedy.h"
#include "node/store/repair/originals.h"
#include "node/system/system.h"

/* The other tables hold nothing that a user would miss. */
static const char *const contents[TABLE_COUNT] = {
    [TABLE_NAMES] = "files; missing ones of up to 32 KiB are counted, but named only if they have an old version",
    [TABLE_OLD_VERSIONS] = "old versions of files",
    [TABLE_REFS] = "references to chunks; they are restored from the files, and unfinished uploads are aborted",
    [TABLE_BUCKETS] = "settings of buckets, and undelivered event notifications",
    [TABLE_FS_IN_HARD] = "file systems and their snapshots; files that have lost their name move to lost+found",
    [TABLE_SPACES] = "keys of spaces, which also hold jobs and the settings of gateways",
    [TABLE_LEASES] = "leases",
    [TABLE_FENCES] = "the highest fencing tokens that files have seen",
    [TABLE_TXNS] = "unfinished transactions",
    [TABLE_CLIENTS] = "idempotency keys",
    [TABLE_ROOT] = "tickets and remote clients",
    [TABLE_APPLIED] = "the last changes before the stop that preceded the damage",
};

static void print_report(const struct repair_report *report, const struct rescue_watch *watch) {
    printf("corrupt rows: %" PRIu64 "\n", report->corrupt_rows);
    for (enum txn_table table = 0; table < TABLE_COUNT; table++) {
        if (contents[table] && (report->tables & 1u << table)) {
            printf("may be incomplete: %s\n", contents[table]);
        }
    }
    rescue_print_buckets(report);
    rescue_print_losses(watch);
    (void)fflush(stdout);
}

static int refuse(const struct repair_report *report, const char *dir) {
    static const char *const causes[] = {[REPAIR_NO_ROWS] = "no row of meta/ could be copied",
                                         [REPAIR_REPLICATED] = "other nodes have the missing rows",
                                         [REPAIR_NEEDS_OTHERS] = "the repair needs data that only other nodes have"};
    if (report->verdict == REPAIR_NEEDS_OTHERS && report->tables == 1u << TABLE_APPLIED) {
        cli_error("%s: the only voter has lost part of its log/, and another member may have its last changes, so it "
                  "cannot continue in this swarm. If it was stopped cleanly, or the others were away, 'shoal rescue%s "
                  "--alone' keeps all its files. Otherwise %s",
                  dir, DIR_OPTION(dir), remedy_template(report->remedy));
        return ERR_REFUSED;
    }
    cli_error("%s: %s, so nothing was changed; %s", dir, causes[report->verdict], remedy_template(report->remedy));
    return ERR_REFUSED;
}

static int print_original(void *ctx, const char *file) {
    (void)ctx;
    printf("The corrupt file is kept as %s. The node does not need it.\n", file);
    return 0;
}

static int apply(struct state_repair *repair, struct rescue_watch *watch, const char *dir) {
    char meta[PATH_MAX];
    state_repair_apply(repair, sys_wall_ms());
    const int rc = rescue_watch_wait(watch);
    if (rc != 0) {
        cli_error("%s: cannot repair meta/: %s; fix the cause and retry", dir, err_text(rc));
        return rc;
    }
    (void)snprintf(meta, sizeof(meta), "%s/meta", dir);
    (void)originals_visit(meta, print_original, NULL);
    if (state_repair_report(repair)->tables & (1u << TABLE_SPACES | 1u << TABLE_APPLIED)) {
        rescue_print_review(dir);
    }
    printf("done. Restore any lost files, and then run 'shoal lost --accept'.\n"
           "File data was not checked: after the start, run 'shoal scrub --now', and then 'shoal lost'.\n");
    rescue_print_start(dir);
    return 0;
}

int rescue_repair(struct state_repair *repair, struct rescue_watch *watch, const char *dir, bool yes) {
    const struct repair_report *report = state_repair_report(repair);
    const int rc = rescue_watch_wait(watch);
    if (rc != 0) {
        cli_error("%s: cannot read meta/: %s; check the disk and retry", dir, err_text(rc));
        return rc;
    }
    if (report->verdict == REPAIR_NEEDLESS) {
        printf("meta/ is complete.\n");
        rescue_print_start(dir);
        return 0;
    }
    if (report->verdict != REPAIR_POSSIBLE) {
        return refuse(report, dir);
    }

    print_report(report, watch);
    if (!yes) {
        cli_error("nothing was changed; to give up this data, repeat the command with --yes");
        return ERR_REFUSED;
    }
    return apply(repair, watch, dir);
}
