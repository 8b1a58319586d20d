/* Any member can write a pool's space. The input is a sequence of rows: a byte that selects the key, two bytes of size,
 * and the value. The view must take any of them, the planner must work on the result, and a record that decodes must
 * encode to the same bytes. */
#include <string.h>

#include "crypto/check.h"
#include "cli/jobs/scheduler/placement.h"
#include "crypto/count_of.h"

#define HEAD_SIZE 3
#define REMOVES 0x80

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct {
    const char *key;
    const struct schema *schema;
} keys[] = {{"job/j/spec", NULL},
            {"job/j/progress", &jobs_progress_schema},
            {"job/j/task/000000000000", &jobs_task_schema},
            {"job/j/task/000000000001", &jobs_task_schema},
            {"job/j/refusal/a", &jobs_refusal_schema},
            {"job/j/stop", NULL},
            {"job/j/owner", NULL},
            {"agent/a", &jobs_agent_schema},
            {"agent/b", &jobs_agent_schema},
            {"drain/a", &jobs_drain_schema},
            {"job/j/update", &jobs_update_schema},
            {"job/j/fallback", NULL},
            {"job/j/client", &jobs_owner_schema}};
#define KEYS COUNT_OF(keys)

static void check_canonical(const struct schema *schema, struct space_bytes value) {
    union {
        struct jobs_task_record task;
        struct jobs_agent_record agent;
        struct jobs_owner_record owner;
    } record;
    struct buf again;
    CHECK(schema->size <= sizeof(record));
    if (jobs_record_decode(schema, value, &record) == 0) {
        buf_init(&again, SIZE_MAX);
        jobs_record_encode(schema, &record, &again);
        CHECK(again.error == 0 && again.size == value.size && memcmp(again.bytes, value.bytes, value.size) == 0);
        buf_release(&again);
    }
}

static void check_claim(void *self, struct jobs_job *job, struct jobs_task *task) {
    CHECK(job->readable && !job->stopped && task->holder != self && jobs_is_eligible(job, self, NULL));
}

static void use_view(struct jobs_pool *pool) {
    struct jobs_member *self = jobs_find_member(pool, "a");
    const struct jobs_job *job = jobs_find_job(pool, "j");
    char reason[JOBS_REASON_SIZE];
    jobs_pool_derive(pool, 1);
    if (self && job) {
        jobs_plan(pool, &(struct jobs_plan){.self = self, .now_ms = 2, .claim = check_claim, .ctx = self});
        CHECK(jobs_job_phase(job) != JOBS_PUBLISHING && (jobs_fits(job, self, reason) || reason[0] != '\0'));
        JOBS_EACH(struct jobs_task, task, job->tasks) {
            CHECK(!task->holder || jobs_balance_target(pool, job, task) != task->holder);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct jobs_pool pool = {0};
    CHECK(crypto_init() == 0);
    for (uint64_t revision = 1; size >= HEAD_SIZE && get_u16(data + 1) <= size - HEAD_SIZE; revision++) {
        const size_t index = (data[0] & ~REMOVES) % KEYS;
        const struct space_row row = {.key = {keys[index].key, strlen(keys[index].key)},
                                      .value = {data + HEAD_SIZE, get_u16(data + 1)},
                                      .changed = revision,
                                      .version = !(data[0] & REMOVES),
                                      .lease = 1};
        if (keys[index].schema) {
            check_canonical(keys[index].schema, row.value);
        }
        CHECK(jobs_pool_apply(&pool, &row, 1) == 0);
        use_view(&pool);
        data += HEAD_SIZE + row.value.size;
        size -= HEAD_SIZE + row.value.size;
    }
    jobs_pool_release(&pool);
    return 0;
}
