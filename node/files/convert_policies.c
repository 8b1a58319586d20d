/* Keeps and rereads the policies that conversion has seen; see convert_policies_internal.h. */
#include "node/files/convert_policies_internal.h"

#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"

#define SEEN_BUCKETS_MAX 16384
#define ROUND_BUCKETS_MAX 128 /* The next round continues with the others (I19). */
#define ANY_KEY "-"           /* Every partition of a bucket has its policy. */

struct seen_policy {
    char bucket[NAME_BUCKET_MAX + 1];
    struct storage_policy policy;
    UT_hash_handle hh;
};

static bool is_alike(const struct storage_policy *a, const struct storage_policy *b) {
    return a->storage_class == b->storage_class && a->after_ms == b->after_ms;
}

void seen_policies_reread(struct seen_policies *s) {
    const struct files_params *p = &s->files->params;
    if (s->by_bucket && !s->is_reading && s->round.slot == 0) {
        timer_start(p->timers, &s->round, clock_now_ms(p->clock) + p->tuning.convert_every_ms);
    }
}

static void read_next(struct seen_policies *s);

/* After a failure, the next round tries again. `next` is NULL if the policies were cleared meanwhile. */
static void policy_reread(void *ctx, int status, const struct storage_policy *policy, bool is_fs) {
    struct seen_policies *s = ctx;
    (void)is_fs;
    if (s->next && status == 0 && !is_alike(&s->next->policy, policy)) {
        s->is_outdated = true;
    }
    if (s->next) {
        s->next = s->next->hh.next;
    }
    read_next(s);
}

static void read_next(struct seen_policies *s) {
    struct name name = {0};
    s->is_reading = false;
    if (s->files->stopped) {
        return;
    }
    if (s->is_outdated) {
        seen_policies_clear(s);
        return;
    }
    if (!s->next || s->round_count == ROUND_BUCKETS_MAX) {
        return;
    }
    s->round_count++;
    CHECK(name_set_bucket(&name, s->next->bucket, strlen(s->next->bucket)) == 0);
    CHECK(name_set_key(&name, ANY_KEY, strlen(ANY_KEY)) == 0);
    s->is_reading = true;
    policy_fetch(s->files, &name, policy_reread, s);
}

static void round_fire(struct timer *t) {
    struct seen_policies *s = CONTAINER(t, struct seen_policies, round);
    CHECK(!s->is_reading);
    if (!s->next) {
        s->next = s->by_bucket;
    }
    s->round_count = 0;
    read_next(s);
}

void seen_policies_init(struct seen_policies *s, struct files *f, void (*cleared)(struct seen_policies *s)) {
    *s = (struct seen_policies){.files = f, .cleared = cleared, .round.fire = round_fire};
}

void seen_policies_release(struct seen_policies *s) {
    struct seen_policy *seen, *next;
    HASH_ITER(hh, s->by_bucket, seen, next) {
        HASH_DEL(s->by_bucket, seen);
        free(seen);
    }
    timer_stop(s->files->params.timers, &s->round);
    s->next = NULL;
    s->is_outdated = false;
}

void seen_policies_clear(struct seen_policies *s) {
    seen_policies_release(s);
    s->cleared(s);
}

const struct storage_policy *seen_policies_find(const struct seen_policies *s, const struct name *name) {
    struct seen_policy *seen;
    HASH_FIND(hh, s->by_bucket, name->bucket, name->bucket_size, seen);
    return seen ? &seen->policy : NULL;
}

/* A difference waits for the next round, because the partitions of a bucket disagree after an interrupted change. */
void seen_policies_note(struct seen_policies *s, const struct name *name, const struct storage_policy *policy) {
    const struct storage_policy *known = seen_policies_find(s, name);
    if (known && is_alike(known, policy)) {
        return;
    }
    if (known || HASH_COUNT(s->by_bucket) >= SEEN_BUCKETS_MAX) {
        s->is_outdated = true;
        return;
    }
    struct seen_policy *seen = calloc(1, sizeof(*seen));
    CHECK(seen);
    memcpy(seen->bucket, name->bucket, name->bucket_size);
    seen->policy = *policy;
    HASH_ADD(hh, s->by_bucket, bucket, name->bucket_size, seen);
}
