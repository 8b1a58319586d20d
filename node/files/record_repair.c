/* Gives the record of each bucket back to the partitions that have lost it with their arcs in a rescue. Without it they
 * would act as those of an ordinary bucket: they would accept plain text, and keep no versions. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/files/internal.h"

#define ALL_PARTITIONS ((1u << NAME_PARTITIONS) - 1)
#define NO_CONNECTION UINT64_MAX

struct record_repair {
    struct files *files;
    struct timer timer;
    char finished[NAME_BUCKET_MAX + 1]; /* all buckets up to this one are done */
    char current[NAME_BUCKET_MAX + 1];
};

static void continue_after(struct record_repair *repair, uint64_t delay_ms) {
    const struct files_params *params = &repair->files->params;
    timer_start(params->timers, &repair->timer, clock_now_ms(params->clock) + delay_ms);
}

/* Retries the current bucket after a transient error, and otherwise moves on. Any other error means that a client has
 * changed or deleted the bucket meanwhile. */
static void bucket_done(struct record_repair *repair, int status) {
    const bool is_transient = status == ERR_UNAVAILABLE || status == ERR_TIMEOUT || status == ERR_BUSY ||
                              status == ERR_NOMEM || status == ERR_NO_SPACE;
    if (is_transient) {
        continue_after(repair, FILES_RETRY_MS);
        return;
    }
    memcpy(repair->finished, repair->current, sizeof(repair->finished));
    continue_after(repair, 0);
}

static void record_committed(void *ctx, int status, uint32_t which, const struct command_result *results) {
    (void)which;
    (void)results;
    bucket_done(ctx, status);
}

static bool has_record(const struct files_bucket *bucket, unsigned partition) {
    return (bucket->recorded & 1u << partition) != 0;
}

/* A partition that has the record only confirms it, so a deleted bucket cannot return. */
static struct bucket_change change_for(const struct files_bucket *bucket, unsigned partition) {
    const uint64_t created_ms = bucket->record.created_ms;
    if (has_record(bucket, partition)) {
        return (struct bucket_change){
            .action = BUCKET_UPDATE, .if_created_ms = created_ms, .record.created_ms = created_ms};
    }
    return (struct bucket_change){.action = bucket->kind.layout == LAYOUT_FS ? BUCKET_CREATE : BUCKET_UPDATE,
                                  .adopt = true,
                                  .record = bucket->record,
                                  .kind = bucket->kind};
}

static bool is_incomplete(const struct files_bucket *bucket) {
    return bucket->recorded != 0 && bucket->recorded != ALL_PARTITIONS;
}

static void bucket_read(void *ctx, const struct files_result *result, const struct files_bucket *bucket, uint32_t count,
                        bool more) {
    struct record_repair *repair = ctx;
    struct name tree;
    (void)more;
    if (count == 0 || !is_incomplete(bucket)) {
        bucket_done(repair, result->status);
        return;
    }
    if (fs_name_of(bucket->name, strlen(bucket->name), &tree) != 0) {
        bucket_done(repair, result->status);
        return;
    }
    if (bucket->kind.layout == LAYOUT_FS && !has_record(bucket, name_partition(&tree))) {
        bucket_done(repair, 0); /* a lost tree must not pass for an empty one (I11) */
        return;
    }

    struct command *commands = calloc(NAME_PARTITIONS, sizeof(*commands));
    if (!commands) {
        bucket_done(repair, ERR_NOMEM);
        return;
    }
    for (unsigned i = 0; i < NAME_PARTITIONS; i++) {
        commands[i] = (struct command){.kind = COMMAND_BUCKET_CHANGE,
                                       .u.bucket = {.bucket = tree, .partition = i, .change = change_for(bucket, i)}};
    }
    if (txns_commit(repair->files->params.txns, commands, NAME_PARTITIONS, record_committed, repair) != 0) {
        bucket_done(repair, ERR_NOMEM);
    }
    free(commands);
}

/* A listing has no layouts, so the first incomplete bucket is read again. */
static void buckets_listed(void *ctx, const struct files_result *result, const struct files_bucket *buckets,
                           uint32_t count, bool more) {
    struct record_repair *repair = ctx;
    if (result->status != 0) {
        continue_after(repair, FILES_TIMEOUT_MS);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        memcpy(repair->current, buckets[i].name, sizeof(repair->current));
        if (is_incomplete(&buckets[i])) {
            files_bucket_stat(repair->files, repair->current, strlen(repair->current), NULL, bucket_read, repair);
            return;
        }
    }
    if (more) {
        bucket_done(repair, 0);
    } else {
        record_repair_release(repair->files);
    }
}

static void list_buckets(struct timer *t) {
    struct record_repair *repair = CONTAINER(t, struct record_repair, timer);
    files_buckets(repair->files, NO_CONNECTION, repair->finished, strlen(repair->finished), NULL, buckets_listed,
                  repair);
}

void files_repair_records(struct files *f) {
    CHECK(!f->record_repair);
    f->record_repair = calloc(1, sizeof(*f->record_repair));
    CHECK(f->record_repair);
    *f->record_repair = (struct record_repair){.files = f, .timer.fire = list_buckets};
    continue_after(f->record_repair, 0);
}

void record_repair_release(struct files *f) {
    if (f->record_repair) {
        timer_stop(f->params.timers, &f->record_repair->timer);
    }
    free(f->record_repair);
    f->record_repair = NULL;
}
