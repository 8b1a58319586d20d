/* shoal rescue --from: builds the first node of a new swarm from several data directories of an old one.
 *
 * The target has the key of an unfinished founding until everything is durable, so no node starts from half a rescue. A
 * repeated command rebuilds log/ and meta/, and keeps the chunks that were copied. A dry run does the same work in a
 * temporary directory, without copying chunks. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/mount_point.h"
#include "node/datadir/disk_needs.h"
#include "node/datadir/datadir.h"
#include "cli/recovery/rescue_internal.h"
#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/repair/store_report.h"
#include "node/system/system.h"
#include "node/text/path_word.h"
#include "node/uv/uv_disk.h"

#define SUBPATH_MAX (PATH_MAX + 64)

struct combine_run {
    const struct rescue_from_options *options;
    struct uv_world world;
    struct interrupt interrupt;
    struct rescue_watch watch;
    struct datadir dir; /* the target; not open in a dry run */
    struct identity identity;
    char scratch[PATH_MAX + 32]; /* "": there is none yet */
    struct rescue_source sources[COMBINE_SOURCES_MAX];
    uint32_t sources_opened;
    struct disk *target;
    bool may_hold_chunks; /* this run or an earlier one has begun to copy them */
    struct combiner *combiner;
};

/* ---- directories ------------------------------------------------------------------------------------------------- */

static int refuse_target(const struct combine_run *r) {
    cli_error("%s already holds a node or a part of one; give a new or empty directory with -d", r->options->target);
    return ERR_EXISTS;
}

static int cannot_create(const char *path) {
    cli_error("cannot create %s: %s; fix the cause and retry", path, strerror(errno));
    return ERR_IO;
}

static int load_or_create_identity(struct combine_run *r, bool exists) {
    uint8_t seed[IDENTITY_SEED_SIZE];
    random_fill(r->world.random, seed, sizeof(seed));
    int rc;
    if (exists) {
        rc = datadir_load_identity(&r->dir, PARTS_KEY_FOUNDING, &r->identity);
    } else {
        rc = datadir_create_identity(&r->dir, PARTS_KEY_FOUNDING, seed, &r->identity);
    }
    if (rc != 0) {
        cli_error("%s", r->dir.error);
    }
    return rc;
}

static int empty_store(const struct combine_run *r, enum disk_env env) {
    char path[SUBPATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s/", r->dir.path, parts_env_name(env));
    return rescue_empty_directory(path);
}

static int open_target(struct combine_run *r) {
    char fault[MOUNT_POINT_TEXT_SIZE];
    struct parts seen;
    if (mount_point_refuse_node(r->options->target, fault)) {
        cli_error("%s", fault);
        return ERR_REFUSED;
    }
    if (disk_needs_refuse_store(r->options->target, r->dir.error, sizeof(r->dir.error))) {
        cli_error("%s", r->dir.error);
        return ERR_REFUSED;
    }
    int rc = datadir_open(&r->dir, r->options->target, true);
    if (rc != 0) {
        cli_error("%s", r->dir.error);
        return rc;
    }
    datadir_find_parts(&r->dir, &seen);
    enum parts_verdict verdict = parts_judge(&seen, PARTS_FOUND);
    if (verdict != PARTS_MAKE && verdict != PARTS_REMAKE) {
        return refuse_target(r);
    }

    r->may_hold_chunks = seen.env[DISK_CHUNKS];
    TRY(load_or_create_identity(r, seen.key == PARTS_KEY_FOUNDING));
    TRY(empty_store(r, DISK_LOG));
    TRY(empty_store(r, DISK_META));
    (void)snprintf(r->scratch, sizeof(r->scratch), "%s/" DATADIR_RESCUE_NAME, r->dir.path);
    if (!sys_make_directory(AT_FDCWD, r->scratch, 0700)) {
        return cannot_create(r->scratch);
    }
    return rescue_empty_directory(r->scratch);
}

int rescue_make_temporary(char *path, size_t size) {
    const char *parent = getenv("TMPDIR");
    (void)snprintf(path, size, "%s/shoal-rescue.XXXXXX", parent && parent[0] ? parent : "/var/tmp");
    if (!mkdtemp(path)) {
        const int rc = cannot_create(path);
        path[0] = '\0';
        return rc;
    }
    return 0;
}

static int open_sources(struct combine_run *r) {
    uint64_t result_bytes_max = 0;
    for (uint32_t i = 0; i < r->options->source_count; i++) {
        result_bytes_max += rescue_tree_bytes(r->options->sources[i]);
    }
    while (r->sources_opened < r->options->source_count) {
        uint32_t i = r->sources_opened;
        char path[SUBPATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/%" PRIu32, r->scratch, i + 1);
        if (mkdir(path, 0700) != 0) {
            return cannot_create(path);
        }
        r->sources_opened++;
        TRY(rescue_source_open(&r->sources[i], &r->world, r->options->sources[i], path, result_bytes_max));
    }
    return 0;
}

/* ---- the report -------------------------------------------------------------------------------------------------- */

static void print_sources(const struct combine_run *r, const struct combine_report *report) {
    static const char *const contents[DISK_ENVS] = {[DISK_LOG] = "the last changes if the node crashed",
                                                    [DISK_META] = "the names and keys",
                                                    [DISK_CHUNKS] = "the data of large files"};
    printf(" node   arcs   used  newest change         directory\n");
    for (uint32_t i = 0; i < r->options->source_count; i++) {
        const struct combine_source *source = &report->sources[i];
        char newest[FORMAT_TIME_MAX] = "never";
        if (!source->has_node) {
            printf("%5s  %5s  %5s  %-20s  %s\n", "-", "-", "-", "(only chunks)", r->sources[i].path);
            continue;
        }
        if (source->newest_ms > 0) {
            format_time(source->newest_ms, newest);
        }
        printf("%5" PRIu32 "  %5" PRIu32 "  %5" PRIu32 "  %-20s  %s\n", source->swarm.self, source->arcs,
               source->arcs_used, newest, r->sources[i].path);
    }

    for (uint32_t i = 0; i < r->options->source_count; i++) {
        for (enum disk_env env = 0; env < DISK_ENVS; env++) {
            const char *text = disk_report(r->sources[i].disk, env)->text;
            if (!r->sources[i].has_store[env] && report->sources[i].has_node) {
                printf("missing in %s: %s/, which had %s\n", r->sources[i].path, parts_env_name(env), contents[env]);
            } else if (text[0] != '\0') {
                printf("damage in %s: %s\n", r->sources[i].path, text);
            }
        }
        if (report->sources[i].torn > 0) {
            printf("torn copy in %s: its log/ is much newer than its meta/, so %" PRIu32
                   " groups have only the changes up to the time of meta/\n",
                   r->sources[i].path, report->sources[i].torn);
        }
        if (report->sources[i].installing > 0) {
            printf("skipped in %s: %" PRIu32 " groups that the node was installing when it stopped; to include them, "
                   "run 'shoal node' there once and stop it\n",
                   r->sources[i].path, report->sources[i].installing);
        }
    }
}

static void print_left_behind(const struct combine_run *r) {
    bool has_any = false;
    for (uint32_t i = 0; i < r->options->source_count; i++) {
        if (rescue_print_left_behind(&r->watch, i, r->sources[i].path)) {
            printf("To read them, rescue that directory by itself: shoal rescue -d OTHER_DIR --from %s\n",
                   PATH_WORD(r->sources[i].path));
            has_any = true;
        }
    }
    if (has_any) {
        printf("The result lacks the versions that are left behind. Unless they were removed or replaced later, the\n"
               "directories have different histories, or a newest copy is corrupt. Keep the directories, and give them "
               "to\n"
               "'shoal reclaim --undecided' once the new node runs (rescue-majority.md, \"Merge two histories\").\n");
    }
}

static void print_report(const struct combine_run *r) {
    const struct combine_report *report = combine_report(r->combiner);
    print_sources(r, report);
    printf("arcs on these disks:   %" PRIu32 " of %" PRIu32 "\n", report->arcs - report->lost_count, report->arcs);
    rescue_print_arcs("arcs that are lost:    ", report->lost_arcs, report->arcs);
    rescue_print_arcs("arcs that may lack rows, because their newest copy is corrupt: ", report->corrupt_arcs,
                      report->arcs);
    rescue_print_files(&r->watch, report->readable);
    rescue_print_buckets(&report->repair);
    rescue_print_shortage(&report->shortage);
    print_left_behind(r);
    printf("Each arc comes from its newest copy. Changes that reached none of these directories are lost.\n");
    (void)fflush(stdout);
}

/* ---- the steps --------------------------------------------------------------------------------------------------- */

static int report_error(const struct combine_run *r, int rc) {
    uint32_t source;
    if (r->combiner) {
        source = combine_report(r->combiner)->failed_source;
    } else {
        source = r->options->source_count;
    }
    if (rc == ERR_ABORTED) {
        cli_error("the rescue was interrupted, and the source directories are unchanged; repeat the command");
    } else if (source < r->options->source_count && rc == ERR_EXISTS) {
        cli_error(
            "%s and %s belong to different swarms; rescue those of one swarm, and give the others to 'shoal reclaim'",
            r->sources[combine_report(r->combiner)->first_node].path, r->sources[source].path);
    } else if (source < r->options->source_count) {
        cli_error("--from %s: cannot read the node's data: %s; check the disk, or give only its chunks/",
                  r->sources[source].path, err_text(rc));
    } else if (rc == ERR_NOT_FOUND && !r->target) {
        cli_error("these directories have only chunks, and no names; add a directory with meta/, or give the chunks to "
                  "the running swarm with 'shoal reclaim'");
    } else {
        cli_error("cannot write to %s: %s; the source directories are unchanged, so fix the cause and retry",
                  r->options->yes ? r->dir.path : r->scratch, err_text(rc));
    }
    return rc;
}

static int read_sources(struct combine_run *r) {
    struct combine_params params = {.source_count = r->sources_opened,
                                    .random = r->world.random,
                                    .left_behind = rescue_watch_left_behind,
                                    .events = rescue_watch_events(&r->watch)};
    for (uint32_t i = 0; i < r->sources_opened; i++) {
        params.sources[i] = r->sources[i].disk;
    }
    TRY(combine_new(&params, &r->combiner));
    return rescue_watch_wait(&r->watch);
}

static int combine_sources(struct combine_run *r) {
    const struct uv_disk_options options = {.dir = r->options->yes ? r->dir.path : r->scratch};
    int rc = read_sources(r);
    if (rc == 0) {
        rc = uv_disk_open(r->world.loop, &options, &r->target);
    }
    if (rc != 0) {
        return report_error(r, rc);
    }

    bool has_losses = combine_report(r->combiner)->lost_count > 0;
    bool is_confirmed = r->options->yes && (r->options->empty_arcs || !has_losses);
    if (is_confirmed) {
        r->may_hold_chunks = true;
    }
    combine_build(r->combiner, r->target, !is_confirmed);
    rc = rescue_watch_wait(&r->watch);
    if (rc != 0) {
        return report_error(r, rc);
    }

    print_report(r);
    rescue_warn_of_links(r->sources, r->sources_opened);
    if (!is_confirmed) {
        cli_error("nothing was changed; if no node of the old swarm will run again, repeat the command with %s",
                  has_losses ? "more directories, or with --empty-arcs --yes, which recreates the lost arcs empty"
                             : "--yes");
        return ERR_REFUSED;
    }

    rc = combine_commit(r->combiner, &r->identity, sys_wall_ms());
    if (rc == 0) {
        rc = rescue_watch_wait(&r->watch);
    }
    if (rc != 0) {
        return report_error(r, rc);
    }
    return 0;
}

static void close_disks(struct combine_run *r) {
    if (r->combiner) {
        combine_stop(r->combiner);
    }
    rescue_close_disk(&r->world, &r->target);
    for (uint32_t i = 0; i < r->sources_opened; i++) {
        rescue_source_close(&r->sources[i], &r->world);
    }
    combine_free(r->combiner);
}

/* A target without copied chunks has nothing to resume, and is left empty. Otherwise the empty scratch directory marks
 * the rescue as interrupted. */
static int finish_target(struct combine_run *r, int status) {
    bool is_resumable = status != 0 && r->may_hold_chunks;
    int rc = 0;
    (void)rescue_empty_directory(r->scratch);
    if (r->options->yes && !is_resumable) {
        if (status == 0) {
            rc = datadir_finish(&r->dir, PARTS_KEY_FOUNDING);
        } else {
            rc = datadir_clear(&r->dir);
        }
    }
    if (rc != 0) {
        cli_error("%s", r->dir.error);
    } else if (!is_resumable) {
        (void)rmdir(r->scratch);
    }
    if (status != 0) {
        return status;
    }
    return rc;
}

static int check_readable(const struct rescue_from_options *options) {
    for (uint32_t i = 0; i < options->source_count; i++) {
        if (access(options->sources[i], R_OK | X_OK) != 0 && errno == EACCES) {
            cli_error("--from %s: permission denied for uid %u; give it to that user with 'chown -R', or run the "
                      "command as root with a -d that does not exist yet",
                      options->sources[i], getuid());
            return ERR_DENIED;
        }
    }
    return 0;
}

static int open_and_combine(struct combine_run *r) {
    TRY(check_readable(r->options));
    if (r->options->yes) {
        TRY(open_target(r));
    } else {
        TRY(rescue_make_temporary(r->scratch, sizeof(r->scratch)));
    }
    TRY(open_sources(r));
    return combine_sources(r);
}

static int run_combine(struct combine_run *r) {
    if (datadir_is_node(r->options->target) && !r->options->yes) {
        return refuse_target(r);
    }
    const int rc = open_and_combine(r);
    close_disks(r);
    if (r->scratch[0] != '\0') {
        return finish_target(r, rc);
    }
    return rc;
}

int rescue_from(const struct rescue_from_options *options) {
    if (options->yes) {
        TRY(rescue_become_owner(options->target));
    }
    struct combine_run *r = calloc(1, sizeof(*r));
    CHECK(r && options->source_count > 0);
    r->options = options;
    r->dir.fd = r->dir.lock_fd = -1;
    interrupt_open(&r->interrupt);
    rescue_watch_init(&r->watch, &r->world, r->interrupt.fd);
    int rc = uv_world_init(&r->world);
    if (rc != 0) {
        cli_error("cannot start the event loop: %s", err_text(rc));
    } else {
        rc = run_combine(r);
        uv_world_release(&r->world);
    }
    if (rc == 0) {
        rescue_print_review(r->dir.path);
        rescue_print_new_swarm(r->dir.path);
    }

    identity_release(&r->identity);
    datadir_close(&r->dir);
    rescue_watch_release(&r->watch);
    interrupt_close(&r->interrupt);
    free(r);
    return rc;
}
