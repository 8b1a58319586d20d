/*
 * Clients that create and delete one bucket while others store objects in it. The checks: the bucket exists for as long
 * as it holds an acknowledged object, and two creations never both succeed without a deletion in between.
 */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/client/files.h"
#include "simnet/swarm/space_load.h"

#define LANDLORDS 2
#define LODGERS 2
#define BUCKET "rented"
#define NAME_SIZE 16

struct landlord {
    struct task task;
    bool deletes;
};

enum lodger_step { LODGER_PUT, LODGER_LOOK, LODGER_REMOVE };

struct lodger {
    struct task task;
    enum lodger_step step;
    uint8_t version[16];
};

struct landlords {
    struct task_group group;
    struct landlord landlords[LANDLORDS];
    struct lodger lodgers[LODGERS];
    uint64_t creations; /* Acknowledged. */
    uint64_t deletions; /* Sent and not refused. */
};

static void expect_refusal(struct task *t, int status) {
    if (status != 0 && status != ERR_VERSION && status != ERR_NO_BUCKET && status != ERR_REFUSED) {
        task_expect_fault(t, status);
    }
}

static struct client_op *landlord_start(struct task *t, struct client *c) {
    struct landlord *x = (struct landlord *)t;
    struct client_message m = {.kind = CLIENT_BUCKET_CHANGE, .u.bucket.bucket = client_text_of(BUCKET)};
    x->deletes = prng_chance(&t->prng, PRNG_MILLION / 2);
    m.u.bucket.change.action = x->deletes ? BUCKET_DELETE : BUCKET_CREATE;
    ((struct landlords *)t->group)->deletions += x->deletes;
    return client_file_request(c, NULL, &m, NULL);
}

static void landlord_ended(struct task *t, int status) {
    struct landlords *l = (struct landlords *)t->group;
    const bool deletes = ((struct landlord *)t)->deletes;
    l->deletions -= deletes && (status == ERR_IN_USE || status == ERR_NO_BUCKET);
    l->creations += !deletes && status == 0;
    l->group.completed = l->creations;
    if (l->creations > l->deletions + 1) {
        task_group_fail(&l->group, "a bucket was created although it existed");
    }
    expect_refusal(t, status == (deletes ? ERR_IN_USE : ERR_EXISTS) ? 0 : status);
}

/* A removal names its version, so one that arrives late cannot remove a later object. */
static struct client_op *lodger_start(struct task *t, struct client *c) {
    const struct lodger *x = (const struct lodger *)t;
    char name[NAME_SIZE];
    (void)snprintf(name, sizeof(name), BUCKET "/%u", (unsigned)t->number);
    struct client_message m = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(name), .as_object = true}};
    if (x->step == LODGER_PUT) {
        return client_file_request(c, NULL, &m, &(const struct buf){0});
    }
    if (x->step == LODGER_LOOK) {
        m = (struct client_message){.kind = CLIENT_BUCKETS,
                                    .u.bucket = {.bucket = client_text_of(BUCKET), .one = true, .record_only = true}};
        return client_call(c, NULL, &(const struct client_call_params){.request = &m, .verb = "bucket"});
    }
    m.kind = CLIENT_RM;
    m.u.put.condition = CLIENT_MATCH;
    memcpy(m.u.put.match, x->version, sizeof(x->version));
    return client_file_request(c, NULL, &m, NULL);
}

static void lodger_ended(struct task *t, int status) {
    struct lodger *x = (struct lodger *)t;
    const struct client_message *result;
    if (x->step == LODGER_PUT) {
        expect_refusal(t, status);
        if (status == 0 && client_call_next(t->op, &result, NULL) == 0) {
            memcpy(x->version, result->u.result.version, sizeof(x->version));
            x->step = LODGER_LOOK;
        }
        return;
    }
    if (status == ERR_NO_BUCKET || status == ERR_REFUSED || status == ERR_NOT_FOUND) {
        task_group_fail(t->group, "a bucket was deleted with an object in it: %s", client_op_error(t->op));
    }
    expect_refusal(t, status == ERR_PRECONDITION ? 0 : status); /* An earlier put has arrived late. */
    x->step = x->step == LODGER_LOOK ? LODGER_REMOVE : LODGER_PUT;
}

static void landlords_init(struct task_group *g) {
    static const struct task_type landlord = {
        .start = landlord_start, .ended = landlord_ended, .pause_us = 2 * SIM_SECOND};
    static const struct task_type lodger = {.start = lodger_start, .ended = lodger_ended, .pause_us = SIM_SECOND};
    struct landlords *l = (struct landlords *)g;
    for (uint32_t i = 0; i < LANDLORDS; i++) {
        task_add(g, &l->landlords[i].task, &landlord);
    }
    for (uint32_t i = 0; i < LODGERS; i++) {
        task_add(g, &l->lodgers[i].task, &lodger);
    }
}

const struct task_group_type landlords_type = {
    .name = "bucket", .size = sizeof(struct landlords), .chance = 250000, .init = landlords_init};
