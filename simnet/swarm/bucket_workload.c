/*
 * Clients that create and delete one bucket while others store objects in it. The checks: the bucket exists for as long
 * as it holds an acknowledged object, and two creations never both succeed without a deletion in between.
 */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "simnet/swarm/space_load.h"

#define BUCKET_WORKLOAD 2
#define LODGERS 2
#define BUCKET "rented"
#define NAME_SIZE 16

struct bucket_client {
    struct task task;
    bool deletes;
};

enum object_client_step { OBJECT_CLIENT_PUT, OBJECT_CLIENT_LOOK, OBJECT_CLIENT_REMOVE };

struct object_client {
    struct task task;
    enum object_client_step step;
    uint8_t version[16];
};

struct bucket_workload {
    struct task_group group;
    struct bucket_client bucket_workload[BUCKET_WORKLOAD];
    struct object_client object_clients[LODGERS];
    uint64_t creations; /* Acknowledged. */
    uint64_t deletions; /* Sent and not refused. */
};

static void expect_refusal(struct task *t, int status) {
    if (status != 0 && status != ERR_NO_BUCKET && status != ERR_REFUSED) {
        task_expect_fault(t, status);
    }
}

static struct client_op *bucket_client_start(struct task *t, struct client *c) {
    struct bucket_client *x = (struct bucket_client *)t;
    struct client_message m = {.kind = CLIENT_BUCKET_CHANGE, .u.bucket.bucket = client_text_of(BUCKET)};
    x->deletes = prng_chance(&t->prng, PRNG_MILLION / 2);
    m.u.bucket.change.action = x->deletes ? BUCKET_DELETE : BUCKET_CREATE;
    ((struct bucket_workload *)t->group)->deletions += x->deletes;
    return client_file_request(c, NULL, &m, NULL);
}

static void bucket_client_ended(struct task *t, int status) {
    struct bucket_workload *l = (struct bucket_workload *)t->group;
    const bool deletes = ((struct bucket_client *)t)->deletes;
    l->deletions -= deletes && (status == ERR_IN_USE || status == ERR_NO_BUCKET);
    l->creations += !deletes && status == 0;
    l->group.completed = l->creations;
    if (l->creations > l->deletions + 1) {
        task_group_fail(&l->group, "a bucket was created although it existed");
    }
    expect_refusal(t, status == (deletes ? ERR_IN_USE : ERR_EXISTS) ? 0 : status);
}

/* A removal names its version, so one that arrives late cannot remove a later object. */
static struct client_op *object_client_start(struct task *t, struct client *c) {
    const struct object_client *x = (const struct object_client *)t;
    char name[NAME_SIZE];
    (void)snprintf(name, sizeof(name), BUCKET "/%u", (unsigned)t->number);
    struct client_message m = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(name), .as_object = true}};
    if (x->step == OBJECT_CLIENT_PUT) {
        return client_file_request(c, NULL, &m, &(const struct buf){0});
    }
    if (x->step == OBJECT_CLIENT_LOOK) {
        m = (struct client_message){.kind = CLIENT_BUCKETS,
                                    .u.bucket = {.bucket = client_text_of(BUCKET), .one = true, .record_only = true}};
        return client_call(c, NULL, &(const struct client_call_params){.request = &m, .verb = "bucket"});
    }
    m.kind = CLIENT_RM;
    m.u.put.condition = CLIENT_MATCH;
    memcpy(m.u.put.match, x->version, sizeof(x->version));
    return client_file_request(c, NULL, &m, NULL);
}

static void object_client_ended(struct task *t, int status) {
    struct object_client *x = (struct object_client *)t;
    const struct client_message *result;
    if (x->step == OBJECT_CLIENT_PUT) {
        expect_refusal(t, status);
        if (status == 0 && client_call_next(t->op, &result, NULL) == 0) {
            memcpy(x->version, result->u.result.version, sizeof(x->version));
            x->step = OBJECT_CLIENT_LOOK;
        }
        return;
    }
    if (status == ERR_NO_BUCKET || status == ERR_REFUSED || status == ERR_NOT_FOUND) {
        task_group_fail(t->group, "a bucket was deleted with an object in it: %s", client_op_error(t->op));
    }
    expect_refusal(t, status == ERR_PRECONDITION ? 0 : status); /* An earlier put has arrived late. */
    x->step = x->step == OBJECT_CLIENT_LOOK ? OBJECT_CLIENT_REMOVE : OBJECT_CLIENT_PUT;
}

static void bucket_workload_init(struct task_group *g) {
    static const struct task_type bucket_client = {
        .start = bucket_client_start, .ended = bucket_client_ended, .pause_us = 2 * SIM_SECOND};
    static const struct task_type object_client = {
        .start = object_client_start, .ended = object_client_ended, .pause_us = SIM_SECOND};
    struct bucket_workload *l = (struct bucket_workload *)g;
    for (uint32_t i = 0; i < BUCKET_WORKLOAD; i++) {
        task_add(g, &l->bucket_workload[i].task, &bucket_client);
    }
    for (uint32_t i = 0; i < LODGERS; i++) {
        task_add(g, &l->object_clients[i].task, &object_client);
    }
}

const struct task_group_type bucket_workload_type = {
    .name = "bucket", .size = sizeof(struct bucket_workload), .chance = 250000, .init = bucket_workload_init};
