/* The workload in which mounts append records to one file. A record's first 8 bytes are its number, from which its
 * content follows. A successful fsync acknowledges the records of its session.
 *
 * In the end, the first appender reads the file. Each acknowledged record must be there once, whole, and in its
 * writer's order. Another may be missing. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/files/files.h"
#include "cli/lib/mount/mount.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "simnet/swarm/space_load.h"
#include "simnet/world/content.h"

#define BUCKET "appended"
#define APPENDERS 5
#define RECORDS_MAX 8192
#define RECORD_MAX (304 * 1024)
#define LARGE_BYTES_MAX (3 * FS_BLOCK) /* Later records are small. */
#define SESSION_RECORDS_MAX 4
#define KILL_CHANCE (PRNG_MILLION / 40)
#define KILL_US (40 * SIM_MS) /* The latest time after the start of an fsync. */
#define NUMBER_SIZE sizeof(uint64_t)

enum appender_step { MAKE_BUCKET, MAKE_FILE, LOOK_UP, OPEN, APPEND, SYNC, READ, RELEASE, FINISHED };

struct appended_record {
    uint32_t writer, size;
    bool is_acknowledged, is_found;
};

struct appender {
    struct task task;
    enum appender_step step;
    uint32_t start; /* Of the process that has the mount. */
    struct client_op *mount;
    struct shoal_fs_handle *handle;
    bool reads; /* The file was opened after all appends. */
    uint32_t numbers[SESSION_RECORDS_MAX], count;
};

struct appenders {
    struct task_group group;
    struct appender appenders[APPENDERS];
    uint64_t inode, bytes;
    uint32_t count;
    struct appended_record records[RECORDS_MAX + 1]; /* By number, from 1. */
    struct buf file;
    uint8_t content[RECORD_MAX];
};

/* ---- the writers ------------------------------------------------------------------------------------------------- */

static struct shoal_fs_call new_record(struct appenders *w, struct appender *a) {
    static const uint32_t limits[] = {64, 64, 64, 200, 200, 5000, 48 * 1024, RECORD_MAX};
    const uint32_t limit = w->bytes < LARGE_BYTES_MAX ? limits[prng_below(&a->task.prng, COUNT_OF(limits))] : limits[0];
    const uint32_t size = (uint32_t)(NUMBER_SIZE * (1 + prng_below(&a->task.prng, limit / NUMBER_SIZE)));
    const uint32_t number = ++w->count;
    w->records[number] = (struct appended_record){.writer = a->task.number, .size = size};
    w->bytes += size;
    a->numbers[a->count++] = number;
    content_fill(number, 0, w->content, size);
    return (struct shoal_fs_call){
        .kind = SHOAL_FS_WRITE, .flags = SHOAL_FS_APPEND, .handle = a->handle, .data = w->content, .data_size = size};
}

static struct shoal_fs_call call_of(const struct appenders *w, const struct appender *a) {
    const struct shoal_fs_call calls[] = {
        [MAKE_FILE] = {.kind = SHOAL_FS_MAKE, .inode = FS_ROOT, .name = "log", .to.mode = FS_FILE},
        [LOOK_UP] = {.kind = SHOAL_FS_LOOKUP, .inode = FS_ROOT, .name = "log"},
        [OPEN] = {.kind = SHOAL_FS_OPEN, .flags = SHOAL_FS_WRITES, .inode = w->inode},
        [SYNC] = {.kind = SHOAL_FS_FSYNC, .handle = a->handle},
        [READ] = {.kind = SHOAL_FS_READ, .handle = a->handle, .offset = w->file.size, .length = FS_BLOCK},
        [RELEASE] = {.kind = SHOAL_FS_RELEASE, .handle = a->handle}};
    return calls[a->step];
}

static bool have_others_finished(const struct appenders *w) {
    for (uint32_t i = 1; i < APPENDERS; i++) {
        if (w->appenders[i].step != FINISHED) {
            return false;
        }
    }
    return true;
}

/* Returns false if the appender has nothing to do now. */
static bool choose(struct appenders *w, struct appender *a) {
    const bool appends = w->group.working && w->count < RECORDS_MAX;
    if (a->step == APPEND && !appends) {
        a->step = a->count > 0 ? SYNC : RELEASE;
    }
    if (a->step != OPEN || (appends && w->inode != 0)) {
        return a->step != FINISHED;
    }
    if (w->group.working) {
        return false;
    }
    if (a != w->appenders) {
        a->step = FINISHED;
        return false;
    }
    a->reads = have_others_finished(w);
    buf_clear(&w->file);
    return a->reads;
}

static struct client_op *appender_start(struct task *t, struct client *c) {
    struct appenders *w = (struct appenders *)t->group;
    struct appender *a = (struct appender *)t;
    if (a->step == MAKE_BUCKET) {
        const struct client_message request = {
            .kind = CLIENT_BUCKET_CHANGE,
            .u.bucket = {.bucket = client_text_of(BUCKET),
                         .change = {.action = BUCKET_CREATE, .kind.layout = LAYOUT_FS}}};
        return client_file_request(c, NULL, &request, NULL);
    }
    if (a->step != FINISHED && (!a->mount || a->start != t->process->starts)) {
        a->mount = mount_new(c, BUCKET, &(const struct shoal_fs_options){.waits = true, .caches = t->number % 2 == 0});
        CHECK(a->mount);
        a->start = t->process->starts;
        a->step = MIN(a->step, OPEN);
    }
    if (!choose(w, a)) {
        return NULL;
    }
    if (a->step == SYNC && w->group.working && prng_chance(&t->prng, KILL_CHANCE)) {
        task_set_timer(t, prng_below(&t->prng, KILL_US));
    }
    const struct shoal_fs_call call = a->step == APPEND ? new_record(w, a) : call_of(w, a);
    return mount_call(a->mount, &call);
}

static void kill_mount(struct task *t) {
    struct appender *a = (struct appender *)t;
    task_abandon(t);
    client_op_free(a->mount);
    a->mount = NULL;
}

static enum appender_step call_succeeded(struct appenders *w, struct appender *a, const struct shoal_fs_result *r) {
    switch (a->step) {
    case LOOK_UP:
        w->inode = r->stat.inode;
        return OPEN;
    case OPEN:
        a->handle = r->handle;
        a->count = 0;
        return a->reads ? READ : APPEND;
    case APPEND:
        return a->count == SESSION_RECORDS_MAX || prng_chance(&a->task.prng, PRNG_MILLION / 2) ? SYNC : APPEND;
    case SYNC:
        for (; a->count > 0; a->count--) {
            w->records[a->numbers[a->count - 1]].is_acknowledged = true;
            w->group.completed++;
        }
        return prng_chance(&a->task.prng, PRNG_MILLION / 8) ? RELEASE : APPEND;
    case READ:
        buf_append(&w->file, r->data, r->data_size);
        return r->data_size > 0 ? READ : FINISHED;
    case RELEASE:
        return OPEN;
    default:
        return a->step + 1;
    }
}

static void appender_ended(struct task *t, int status) {
    struct appenders *w = (struct appenders *)t->group;
    struct appender *a = (struct appender *)t;
    struct shoal_fs_result r = {.status = status == ERR_EXISTS ? 0 : status};
    if (status == 0 && a->step > MAKE_BUCKET) {
        r = *mount_result(t->op);
    }
    if (r.status == 0 && (r.error == 0 || (r.error == EEXIST && a->step == MAKE_FILE))) {
        a->step = call_succeeded(w, a, &r);
        return;
    }
    /* A write returns the error of an earlier one without its cause. A slow batch fails if it has lost its lock. */
    if (r.status != 0) {
        task_expect_fault(t, r.status);
    } else if (a->step < APPEND || a->step == READ || (r.error != EIO && r.error != ENOSPC)) {
        task_group_fail(&w->group, "step %d fails with errno %d", a->step, r.error);
    }
    if (a->step > OPEN) {
        a->step = a->step == RELEASE ? OPEN : RELEASE;
    }
}

/* ---- the checker ------------------------------------------------------------------------------------------------- */

/* Returns the bytes that the record has at this offset, or 0 if it is torn. A batch whose chunks have expired twice is
 * committed by blocks, so its failure may end a record at the end of a block. */
static size_t measure_record(struct appenders *w, uint32_t number, size_t offset) {
    const struct appended_record *record = &w->records[number];
    const size_t rest = w->file.size - offset, in_block = FS_BLOCK - offset % FS_BLOCK;
    content_fill(number, 0, w->content, record->size);
    if (record->size <= rest && memcmp(w->file.bytes + offset, w->content, record->size) == 0) {
        return record->size;
    }
    if (record->is_acknowledged || in_block > MIN(rest, record->size)) {
        return 0;
    }
    return memcmp(w->file.bytes + offset, w->content, in_block) == 0 ? in_block : 0;
}

/* Returns 0 if no record begins with these bytes. */
static uint32_t number_at(const struct appenders *w, size_t offset) {
    uint8_t head[NUMBER_SIZE];
    for (uint32_t number = 1; number <= w->count && offset + NUMBER_SIZE <= w->file.size; number++) {
        content_fill(number, 0, head, sizeof(head));
        if (memcmp(w->file.bytes + offset, head, sizeof(head)) == 0) {
            return number;
        }
    }
    return 0;
}

static const char *find_violation(struct appenders *w, size_t *offset) {
    uint32_t last[APPENDERS] = {0};
    for (size_t size; *offset < w->file.size; *offset += size) {
        const uint32_t number = number_at(w, *offset);
        struct appended_record *record = &w->records[number];
        size = number != 0 ? measure_record(w, number, *offset) : 0;
        if (size == 0) {
            return "a record is torn";
        }
        if (record->is_found) {
            return "a record appears twice";
        }
        if (record->is_acknowledged && number < last[record->writer]) {
            return "a record follows a later one of its writer";
        }
        record->is_found = true;
        last[record->writer] = record->is_acknowledged ? number : last[record->writer];
    }
    for (uint32_t number = 1; number <= w->count; number++) {
        if (w->records[number].is_acknowledged && !w->records[number].is_found) {
            return "an acknowledged record is missing";
        }
    }
    return NULL;
}

/* Until every node knows that the upgrade is finalized, an append is a write at the end that its mount knows. */
static void appenders_check(struct task_group *g) {
    struct appenders *w = (struct appenders *)g;
    size_t offset = 0;
    CHECK(!w->file.error);
    const char *violation = g->pool->swarm->mixed ? NULL : find_violation(w, &offset);
    if (violation) {
        task_group_fail(g, "%s, at offset %zu of %zu", violation, offset, w->file.size);
    }
}

/* ---- the workload ------------------------------------------------------------------------------------------------ */

static void appenders_init(struct task_group *g) {
    static const struct task_type type = {.start = appender_start,
                                          .timer = kill_mount,
                                          .ended = appender_ended,
                                          .pause_us = 100 * SIM_MS,
                                          .background = true};
    struct appenders *w = (struct appenders *)g;
    buf_init(&w->file, SIZE_MAX);
    for (uint32_t i = 0; i < APPENDERS; i++) {
        w->appenders[i].step = i == 0 ? MAKE_BUCKET : OPEN;
        task_add_to(g, &w->appenders[i].task, &type, i % TASK_PROCESSES);
    }
}

static const char *appenders_awaited(const struct task_group *g) {
    const struct appenders *w = (const struct appenders *)g;
    return w->count == 0 || w->appenders[0].step == FINISHED ? NULL : "the read of the appended records";
}

static void appenders_release(struct task_group *g) {
    buf_release(&((struct appenders *)g)->file);
}

const struct task_group_type appenders_type = {.name = "appenders",
                                               .size = sizeof(struct appenders),
                                               .chance = 200000,
                                               .init = appenders_init,
                                               .awaited = appenders_awaited,
                                               .check = appenders_check,
                                               .release = appenders_release};
