/* The output of 'shoal import': a line for each file, the arcs that may lack files, and the summary. */
#include "cli/daemon/import_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/digest.h"

#define ARC_LIST_SIZE 160
#define ARC_RANGE_SIZE 32

struct incomplete_bucket {
    char name[OLD_BUCKET_MAX + 1];
    UT_hash_handle hh;
};

static const struct {
    const char *name, *dry_run_text;
} results[IMPORT_RESULTS] = {[IMPORT_STORED] = {"stored", "would store"},
                             [IMPORT_REPLACED] = {"replaced", "would replace"},
                             [IMPORT_UNCHANGED] = {"unchanged", "unchanged"},
                             [IMPORT_CONFLICT] = {"conflict", "conflict"},
                             [IMPORT_FAILED] = {"failed", "failed"}};

static const struct {
    const char *name, *consequence;
} arc_states[OLD_ARC_STATES] = {
    [OLD_ARC_UNCONFIRMED] =
        {"unconfirmed", "have no quorum of intact replicas in these directories: recent writes may be missing, and "
                        "removed or replaced files may have come back"},
    [OLD_ARC_CORRUPT] = {"corrupt", "are corrupt in every given replica: only their readable names were found"},
    [OLD_ARC_MISSING] = {"missing",
                         "have no replica in these directories: all files whose names are in them are missing"}};

/* ---- files ------------------------------------------------------------------------------------------------------- */

void import_report_begin(struct import_report *r) {
    r->out = json_begin_object(stdout);
    if (r->json) {
        json_open_array(&r->out, "files");
        json_set_gap(&r->out, "\n");
    }
}

static void print_file_json(struct import_report *r, const struct import_transfer *t, enum import_result result) {
    fputs(r->files == 0 ? "\n" : "", stdout);
    JSON_PUT_OBJECT(&r->out, NULL, json_text("name", t->name), json_text("old_name", t->old_name),
                    json_uint("size", t->file->size), json_text("result", results[result].name),
                    json_bool("unconfirmed", t->file->unconfirmed),
                    json_if(result >= IMPORT_CONFLICT, json_text("error", t->error)));
}

static void print_file_text(const struct import_report *r, const struct import_transfer *t, enum import_result result) {
    printf("%s ", r->dry_run ? results[result].dry_run_text : results[result].name);
    format_name(stdout, t->name, strlen(t->name));
    if (strcmp(t->name, t->old_name) != 0) {
        fputs(" (renamed from ", stdout);
        format_name(stdout, t->old_name, strlen(t->old_name));
        putchar(')');
    }
    putchar('\n');
}

static void note_bucket(struct import_report *r, const struct old_swarm *swarm, const char *name) {
    struct incomplete_bucket *bucket;
    HASH_FIND_STR(r->incomplete, name, bucket);
    if (!bucket && strcmp(name, r->last_bucket) != 0 && old_swarm_incomplete_partitions(swarm, name) > 0) {
        bucket = calloc(1, sizeof(*bucket));
        CHECK(bucket);
        snprintf(bucket->name, sizeof(bucket->name), "%s", name);
        HASH_ADD_STR(r->incomplete, name, bucket);
    }
    snprintf(r->last_bucket, sizeof(r->last_bucket), "%s", name);
}

void import_report_file(struct import_report *r, const struct import_transfer *t, enum import_result result) {
    bool imported = result < IMPORT_CONFLICT;
    bool renamed = imported && strcmp(t->name, t->old_name) != 0;
    if (!imported) {
        progress_clear(t->progress);
        cli_error("import %s: %s", t->name, t->error);
    }
    if (r->json) {
        print_file_json(r, t, result);
    } else if (imported && (r->verbose || renamed || result == IMPORT_REPLACED)) {
        progress_clear(t->progress);
        print_file_text(r, t, result);
    }

    r->files++;
    r->counts[result]++;
    if (renamed) {
        r->renamed++;
    }
    if (result <= IMPORT_REPLACED) {
        r->size_bytes += t->file->size;
    }
    note_bucket(r, t->swarm, t->file->name.bucket);
}

/* ---- what may be missing ----------------------------------------------------------------------------------------- */

/* Lists the arcs in one state as "3, 7-9", cut off with "..." if the list is long, and returns their number. */
static uint32_t list_arcs(const struct old_swarm *swarm, enum old_arc_state state, char out[ARC_LIST_SIZE]) {
    const uint32_t arcs = old_swarm_info(swarm)->arcs;
    uint32_t count = 0;
    size_t used = 0;
    for (uint32_t first = 0, last; first < arcs; first = last + 1) {
        last = first;
        if (old_swarm_arc_state(swarm, first) != state) {
            continue;
        }
        while (last + 1 < arcs && old_swarm_arc_state(swarm, last + 1) == state) {
            last++;
        }
        if (used + ARC_RANGE_SIZE > ARC_LIST_SIZE) {
            snprintf(out + used, ARC_LIST_SIZE - used, ", ...");
        } else {
            used += (size_t)snprintf(out + used, ARC_LIST_SIZE - used, "%s%" PRIu32, count > 0 ? ", " : "", first);
            if (last > first) {
                used += (size_t)snprintf(out + used, ARC_LIST_SIZE - used, "-%" PRIu32, last);
            }
        }
        count += last - first + 1;
    }
    return count;
}

/* Returns whether every arc is complete. */
static bool explain_arcs(const struct import_report *r, const struct old_swarm *swarm) {
    const struct old_swarm_info *info = old_swarm_info(swarm);
    bool complete = true;
    for (int state = OLD_ARC_COMPLETE + 1; state < OLD_ARC_STATES; state++) {
        char list[ARC_LIST_SIZE];
        uint32_t count = list_arcs(swarm, (enum old_arc_state)state, list);
        if (count > 0) {
            cli_error("import: %" PRIu32 " of %" PRIu32 " arcs (%s) %s", count, info->arcs, list,
                      arc_states[state].consequence);
            complete = false;
        }
    }

    for (const struct incomplete_bucket *bucket = r->incomplete; bucket; bucket = bucket->hh.next) {
        cli_error("import: bucket %s has %u of its %d partitions in these arcs", bucket->name,
                  old_swarm_incomplete_partitions(swarm, bucket->name), OLD_PARTITIONS);
    }
    for (size_t i = 0; i < info->absent_count && (!complete || r->counts[IMPORT_FAILED] > 0); i++) {
        cli_error("import: the directory of node %" PRIu32 " (%s) was not given: add it and run the import again",
                  info->absent[i].node, info->absent[i].address);
    }
    return complete;
}

/* ---- the summary ------------------------------------------------------------------------------------------------- */

static void print_gaps_json(struct import_report *r, const struct old_swarm *swarm) {
    const struct old_swarm_info *info = old_swarm_info(swarm);
    struct json_writer *writer = &r->out;
    json_open_object(writer, "arcs");
    JSON_PUT(writer, json_uint("total", info->arcs));
    for (int state = OLD_ARC_COMPLETE + 1; state < OLD_ARC_STATES; state++) {
        json_open_array(writer, arc_states[state].name);
        for (uint32_t arc = 0; arc < info->arcs; arc++) {
            JSON_PUT(writer,
                     json_if(old_swarm_arc_state(swarm, arc) == (enum old_arc_state)state, json_uint(NULL, arc)));
        }
        json_close(writer);
    }

    json_close(writer);
    json_open_array(writer, "incomplete_buckets");
    for (const struct incomplete_bucket *bucket = r->incomplete; bucket; bucket = bucket->hh.next) {
        JSON_PUT(writer, json_text(NULL, bucket->name));
    }
    json_close(writer);
    json_open_array(writer, "absent_nodes");
    for (size_t i = 0; i < info->absent_count; i++) {
        JSON_PUT(writer, json_uint(NULL, info->absent[i].node));
    }
    json_close(writer);
}

static void print_summary_json(struct import_report *r, const struct old_swarm *swarm, bool complete) {
    putchar('\n');
    json_close(&r->out);
    JSON_PUT(&r->out, json_hex("swarm", old_swarm_info(swarm)->id, OLD_SWARM_ID_SIZE), json_bool("complete", complete),
             json_bool("dry_run", r->dry_run));
    for (int result = 0; result < IMPORT_RESULTS; result++) {
        JSON_PUT(&r->out, json_uint(results[result].name, r->counts[result]));
    }
    JSON_PUT(&r->out, json_uint("renamed", r->renamed), json_big_uint("size", r->size_bytes));
    print_gaps_json(r, swarm);
    json_end(&r->out);
}

static void print_summary_text(const struct import_report *r, bool complete) {
    char size[FORMAT_SIZE_MAX];
    format_size(r->size_bytes, size);
    printf("%s%s: %" PRIu64 " %s (%s), %" PRIu64 " unchanged, %" PRIu64 " in conflict, %" PRIu64 " failed\n",
           r->dry_run ? "dry run " : "import ", complete ? "complete" : "incomplete",
           r->counts[IMPORT_STORED] + r->counts[IMPORT_REPLACED], r->dry_run ? "to store" : "stored and verified", size,
           r->counts[IMPORT_UNCHANGED], r->counts[IMPORT_CONFLICT], r->counts[IMPORT_FAILED]);
}

int import_report_end(struct import_report *r, const struct old_swarm *swarm, int stopped) {
    const bool are_arcs_complete = explain_arcs(r, swarm);
    bool failed = !are_arcs_complete || r->counts[IMPORT_FAILED] > 0;
    int exit_code;

    if (stopped) {
        exit_code = stopped;
    } else if (failed) {
        exit_code = CLI_FAILED;
    } else if (r->counts[IMPORT_CONFLICT] > 0) {
        exit_code = CLI_PRECONDITION;
    } else {
        exit_code = CLI_DONE;
    }
    if (stopped) {
        cli_error("import: stopped before all files were stored; fix the cause and run it again to resume");
    }
    if (r->json) {
        print_summary_json(r, swarm, exit_code == CLI_DONE);
    } else {
        print_summary_text(r, exit_code == CLI_DONE);
    }

    struct incomplete_bucket *bucket = r->incomplete;
    HASH_CLEAR(hh, r->incomplete);
    while (bucket) {
        struct incomplete_bucket *next = bucket->hh.next;
        free(bucket);
        bucket = next;
    }
    int output = cli_finish_output();
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return output;
}
