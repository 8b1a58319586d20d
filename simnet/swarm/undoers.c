/*
 * Clients that replace and remove one file each, for a person or as a program, in a bucket with automatic retention.
 * The check: a version that a person has ended stays, whatever follows, unless a disk has become nearly full.
 */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "simnet/swarm/space_load.h"
#include "simnet/world/content.h"

#define WRITERS 2
#define PERSON_WRITES_MAX 90 /* of one name, so that none is thinned */
#define NAME_SIZE 16
#define CHUNKED_SIZE 40000
#define INLINE_SIZE 100
#define KEPT_FROM_MS 1000 /* A replaced version that lived for less may be skipped. */
/* A node may act on a full disk for this long afterwards, through a late ping and a command that is retried. */
#define CROWDED_US (60 * (uint64_t)SIM_SECOND)

struct promised_version {
    uint32_t writer;
    uint8_t version[16];
    uint64_t requested_us;
};

struct undo_writer {
    struct task task;
    bool has_current; /* The next two describe the current version, unless a late request has replaced it. */
    uint8_t version[16];
    uint64_t modified_ms;
    bool is_person, removes;
    uint32_t person_writes;
    uint64_t requested_us;
};

struct undoers {
    struct task_group group;
    struct undo_writer writers[WRITERS];
    struct task reader;
    struct promised_version promised[WRITERS * PERSON_WRITES_MAX];
    uint32_t promised_count;
    uint32_t next_read;
    uint32_t final_reads; /* after the end of the faults */
};

static struct client_text name_of(uint32_t writer, char out[NAME_SIZE]) {
    (void)snprintf(out, NAME_SIZE, "undone/%u", (unsigned)writer);
    return client_text_of(out);
}

static struct client_op *start_put(struct task *t, struct client *c, struct client_message *m) {
    uint8_t content[CHUNKED_SIZE];
    const size_t size = prng_chance(&t->prng, PRNG_MILLION / 3) ? CHUNKED_SIZE : INLINE_SIZE;
    content_fill(prng_u64(&t->prng), 0, content, size);
    m->kind = CLIENT_PUT;
    m->u.put.size = size;
    return client_file_request(c, NULL, m, &(const struct buf){.bytes = content, .size = size});
}

/* The condition shows which version an acknowledged request has ended. */
static struct client_op *writer_start(struct task *t, struct client *c) {
    struct undo_writer *w = (struct undo_writer *)t;
    char name[NAME_SIZE];
    struct client_message m = {.kind = CLIENT_RM, .u.put.name = name_of(t->number, name)};
    w->is_person = w->person_writes < PERSON_WRITES_MAX && prng_chance(&t->prng, PRNG_MILLION / 2);
    w->person_writes += w->is_person;
    w->removes = w->has_current && prng_chance(&t->prng, PRNG_MILLION / 3);
    w->requested_us = task_now_us(t);
    if (w->has_current) {
        m.u.put.condition = CLIENT_MATCH;
        memcpy(m.u.put.match, w->version, sizeof(w->version));
    }

    client_keep_history(c, w->is_person);
    struct client_op *op = w->removes ? client_file_request(c, NULL, &m, NULL) : start_put(t, c, &m);
    client_keep_history(c, false);
    return op;
}

/* In a run with both releases, the node may not have the feature yet. */
static bool is_promised(const struct undo_writer *w, uint64_t replaced_ms) {
    if (!w->is_person || !w->has_current || w->task.group->pool->swarm->mixed) {
        return false;
    }
    return w->removes || replaced_ms >= w->modified_ms + KEPT_FROM_MS;
}

static void writer_ended(struct task *t, int status) {
    struct undoers *l = (struct undoers *)t->group;
    struct undo_writer *w = (struct undo_writer *)t;
    const struct client_message *response;
    if (status != 0 || client_call_next(t->op, &response, NULL) != 0) {
        w->has_current = false;
        if (status != 0 && status != ERR_PRECONDITION && status != ERR_NOT_FOUND) {
            task_expect_fault(t, status);
        }
        return;
    }

    if (is_promised(w, response->u.result.modified_ms)) {
        struct promised_version *promised = &l->promised[l->promised_count++];
        *promised = (struct promised_version){.writer = t->number, .requested_us = w->requested_us};
        memcpy(promised->version, w->version, sizeof(w->version));
    }
    l->group.completed++;
    w->has_current = !w->removes;
    w->modified_ms = response->u.result.modified_ms;
    memcpy(w->version, response->u.result.version, sizeof(w->version));
}

/* The final audit checks that each version that is kept has its chunks. */
static struct client_op *reader_start(struct task *t, struct client *c) {
    const struct undoers *l = (const struct undoers *)t->group;
    char name[NAME_SIZE];
    if (l->promised_count == 0) {
        return NULL;
    }
    const struct promised_version *promised = &l->promised[l->next_read];
    struct client_message m = {.kind = CLIENT_STAT, .u.get.name = name_of(promised->writer, name)};
    memcpy(m.u.get.version, promised->version, sizeof(promised->version));
    return client_file_request(c, NULL, &m, NULL);
}

static void reader_ended(struct task *t, int status) {
    struct undoers *l = (struct undoers *)t->group;
    const uint64_t crowded_us = t->group->pool->swarm->crowded_us;
    if (status != 0 && status != ERR_NOT_FOUND) {
        task_expect_fault(t, status);
        return;
    }
    const bool may_have_yielded = crowded_us != 0 && l->promised[l->next_read].requested_us < crowded_us + CROWDED_US;
    if (status == ERR_NOT_FOUND && !may_have_yielded) {
        task_group_fail(t->group, "a version that a person has ended is gone, although no disk was nearly full");
    }
    l->next_read = (l->next_read + 1) % l->promised_count;
    l->final_reads += !t->group->working;
}

static const char *undoers_awaited(const struct task_group *g) {
    const struct undoers *l = (const struct undoers *)g;
    return l->final_reads < l->promised_count ? "a read of each old version" : NULL;
}

static void undoers_init(struct task_group *g) {
    static const struct task_type writer = {.start = writer_start, .ended = writer_ended, .pause_us = 2 * SIM_SECOND};
    static const struct task_type reader = {
        .start = reader_start, .ended = reader_ended, .pause_us = SIM_SECOND / 4, .background = true};
    struct undoers *l = (struct undoers *)g;
    for (uint32_t i = 0; i < WRITERS; i++) {
        task_add(g, &l->writers[i].task, &writer);
    }
    task_add(g, &l->reader, &reader);
}

const struct task_group_type undoers_type = {
    .name = "undo", .size = sizeof(struct undoers), .chance = 400000, .init = undoers_init, .awaited = undoers_awaited};
