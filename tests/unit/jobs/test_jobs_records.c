/* The stored layout of a pool, the coverage of a job's signature, and an agent's marks. */
#include <string.h>

#include "crypto/errors.h"
#include "cli/jobs/scheduler/marks_internal.h"
#include "tests/unit/test.h"

#define LIST(text) ((struct space_bytes){(const uint8_t *)(text), sizeof(text)})
#define DAY_MS ((uint64_t)24 * 3600 * 1000)

static struct jobs_spec batch(uint64_t generation, uint64_t expires_ms) {
    return (struct jobs_spec){.swarm = {1},
                              .pool = "p",
                              .name = "j",
                              .id = 2,
                              .generation = generation,
                              .submitted_ms = 4,
                              .expires_ms = expires_ms,
                              .command = LIST("echo\0{}"),
                              .environment = LIST("A=1"),
                              .settings = LIST("pids=5"),
                              .needs = LIST("pids"),
                              .selector = LIST("gpu"),
                              .inputs = LIST("in"),
                              .outputs = LIST("out"),
                              .reserves = {6, 7},
                              .grace_ms = 8,
                              .tries = 9,
                              .count = 10,
                              .movable = true,
                              .has_items = true,
                              .list_size = 5000,
                              .list_digest = {{11}}};
}

static struct buf sign(const struct jobs_spec *spec) {
    struct identity signer;
    struct buf record;
    assert_int_equal(identity_from_seed((const uint8_t[IDENTITY_SEED_SIZE]){7}, &signer), 0);
    buf_init(&record, SIZE_MAX);
    jobs_spec_sign(spec, &signer, &record);
    assert_int_equal(record.error, 0);
    return record;
}

/* Agents of every release share these records, so this digest must never change. */
TEST(the_layout_of_format_1_is_frozen) {
    const struct jobs_spec spec = batch(3, 5);
    const struct jobs_task_record task = {JOBS_RUNNING,
                                          JOBS_MOVE_HANDOVER,
                                          "a",
                                          1,
                                          2,
                                          4,
                                          {5, 6},
                                          true,
                                          "b",
                                          "c",
                                          false,
                                          7,
                                          8,
                                          9,
                                          10,
                                          11,
                                          12,
                                          13,
                                          14,
                                          15,
                                          16,
                                          -1,
                                          17,
                                          18,
                                          "text"};
    const struct jobs_agent_record agent = {"host", "zone", LIST("gpu"), LIST("pids"), {spec.swarm, 32}, {1, 2}, true};
    struct buf all = sign(&spec);
    struct digest d;
    char hex[HEX_SIZE(DIGEST_SIZE)];
    (void)state;
    jobs_record_encode(&jobs_task_schema, &task, &all);
    jobs_record_encode(&jobs_agent_schema, &agent, &all);
    jobs_record_encode(&jobs_progress_schema, &(const struct jobs_progress){1, 2, true, 3, 4, 5}, &all);
    jobs_record_encode(&jobs_refusal_schema, &(const struct jobs_refusal_record){1, "reason"}, &all);
    jobs_record_encode(&jobs_drain_schema, &(const struct jobs_drain_record){JOBS_DRAIN_EVICT}, &all);
    digest_of(all.bytes, all.size, &d);
    hex_encode(d.bytes, DIGEST_SIZE, hex);
    assert_string_equal(hex, "0f03239c7d525d4f2b5043ae080f3bf2a3da4993ebd7b9a3551e1241341db809");
    assert_string_equal(jobs_task_key("j", 12).text, "job/j/task/000000000012");
    assert_string_equal(jobs_attempt_files(&spec, "task", 12, 255).text, "jobs/p/j/2/task/12/00000000000000ff/");
    buf_release(&all);
}

TEST(no_byte_of_a_signed_job_can_change) {
    const struct jobs_spec spec = batch(3, 5);
    struct buf record = sign(&spec);
    const struct space_bytes bytes = {record.bytes, record.size};
    struct jobs_signed job;
    (void)state;
    assert_true(jobs_signed_decode(bytes, &job) == 0 && jobs_signature_is_valid(&job));
    for (size_t i = 0; i < record.size; i++) {
        record.bytes[i] ^= 1;
        assert_false(jobs_signed_decode(bytes, &job) == 0 && jobs_signature_is_valid(&job));
        record.bytes[i] ^= 1;
    }
    buf_release(&record);
}

TEST(the_longest_names_fit_in_a_path) {
    struct jobs_spec spec = {.id = UINT64_MAX};
    (void)state;
    memset(spec.pool, 'p', JOBS_NAME_SIZE - 1);
    memset(spec.name, 'j', JOBS_NAME_SIZE - 1);
    assert_true(jobs_name_is_valid(spec.name));
    assert_true(strlen(jobs_attempt_files(&spec, "state", UINT64_MAX, UINT64_MAX).text) + sizeof("out/63") <=
                JOBS_PATH_SIZE);
    assert_false(jobs_name_is_valid("") || jobs_name_is_valid("..") || jobs_name_is_valid("a/b") ||
                 jobs_name_is_valid("-a"));
}

TEST(a_message_is_cut_between_characters_and_has_no_controls) {
    char out[8];
    (void)state;
    jobs_copy_text(out, sizeof(out),
                   "a\033\xff\xc3\xa4"
                   "b\xc3\xa4");
    assert_string_equal(out, "a??\xc3\xa4"
                             "b");
}

/* Restarts the marks from the log that they have produced. */
static void restart(struct jobs_marks *marks, struct buf *log, uint64_t wall_ms) {
    struct buf saved = {0};
    log->size = jobs_marks_take(marks, wall_ms, &saved) ? 0 : log->size;
    buf_append(log, saved.bytes, saved.size);
    buf_release(&saved);
    jobs_marks_release(marks);
    assert_int_equal(jobs_marks_init(marks, (struct space_bytes){log->bytes, log->size}), 0);
}

TEST(a_mark_is_dropped_only_when_every_generation_has_expired) {
    struct jobs_spec service = batch(3, 0), later = batch(4, 5), other = batch(4, 5), movable = batch(4, 5);
    struct jobs_marks marks;
    struct buf log;
    (void)state;
    other.name[0] = 'k';
    movable.name[0] = 'm'; /* it may move after its expiry, so its mark stays */
    service.movable = later.movable = other.movable = false;
    buf_init(&log, SIZE_MAX);
    assert_int_equal(jobs_marks_init(&marks, (struct space_bytes){0}), 0);
    assert_null(jobs_marks_admit(&marks, &service, 10));
    assert_null(jobs_marks_admit(&marks, &later, 11));
    assert_null(jobs_marks_admit(&marks, &other, 12));
    assert_null(jobs_marks_admit(&marks, &movable, 12));
    restart(&marks, &log, 0);
    restart(&marks, &log, DAY_MS);
    assert_non_null(jobs_marks_admit(&marks, &other, 13));
    restart(&marks, &log, 2 * DAY_MS);
    assert_int_equal(marks.table.count, 2);
    assert_non_null(jobs_marks_admit(&marks, &movable, 13));
    assert_non_null(jobs_marks_admit(&marks, &service, 10));
    jobs_marks_release(&marks);
    buf_release(&log);
}

TEST(a_torn_end_of_the_marks_is_ignored_and_other_corruption_is_not) {
    struct jobs_marks marks;
    struct buf log;
    (void)state;
    buf_init(&log, SIZE_MAX);
    assert_int_equal(jobs_marks_init(&marks, (struct space_bytes){0}), 0);
    for (uint64_t generation = 1; generation <= 5; generation++) {
        const struct jobs_spec spec = batch(generation, 0);
        assert_null(jobs_marks_admit(&marks, &spec, generation));
    }
    restart(&marks, &log, 0);
    for (size_t size = 0; size <= log.size; size++) {
        jobs_marks_release(&marks);
        assert_int_equal(jobs_marks_init(&marks, (struct space_bytes){log.bytes, size}), 0);
    }
    jobs_marks_release(&marks);
    log.bytes[0] = 0xff;
    assert_int_equal(jobs_marks_init(&marks, (struct space_bytes){log.bytes, log.size}), ERR_CORRUPT);
    jobs_marks_release(&marks);
    buf_release(&log);
}
