/* Uses spaces and the recipes through libshoal, for test_library_spaces.sh.
 *
 *   library_spaces calls DIR       checks results and errors that no command reaches
 *   library_spaces follow DIR...   holds a lock and watches the space "feed" until the key "end" appears */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal.h"
#include "crypto/count_of.h"

#define PAGED_KEYS 1100 /* more than two pages */
#define BATCH 100

#define EXPECT(condition) expect(condition, #condition, __LINE__)

static void expect(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "line %d: %s; last error: %s\n", line, condition, shoal_error());
        exit(1);
    }
}

static void check_invalid_arguments(struct shoal *s) {
    char long_text[SHOAL_KEY_MAX + 2] = "";
    memset(long_text, 'x', sizeof(long_text) - 1);
    struct shoal_op *const refused[] = {
        shoal_kv_put(s, NULL, "k", "", 0, NULL),
        shoal_kv_put(s, "a", "\xff", "", 0, NULL),
        shoal_kv_put(s, "a", "k", NULL, 1, NULL),
        shoal_kv_put(s, "a", "k", "", 0, SHOAL_OPTIONS(shoal_write_options, .ttl_ms = 1)),
        shoal_kv_get(s, "a", long_text, NULL),
        shoal_kv_list(s, long_text, "", NULL),
        shoal_kv_changes(s, "a", "", SHOAL_OPTIONS(shoal_read_options, .wait_ms = SHOAL_WAIT_MAX_MS + 1)),
        shoal_space_stat(s, NULL),
        shoal_space_compact(s, long_text, 1),
        shoal_watch(s, "a", "b", SHOAL_OPTIONS(shoal_read_options, .end = "a")),
        shoal_txn(s, "a", &(struct shoal_step){.kind = 99}, 1, NULL),
        shoal_txn(s, "a", NULL, 0, NULL),
        shoal_lease_renew(s, "a", 0),
        shoal_lease_keep_alive(s, "a", 1, 0),
        shoal_counter_add(s, "c", 1, SHOAL_OPTIONS(shoal_counter_options, .bounded = true, .least = 1)),
        shoal_lock(s, "", 0, NULL),
        shoal_lock(s, "l", 0, SHOAL_OPTIONS(shoal_lock_options, .holder = long_text)),
        shoal_lock_renew(s, long_text, 1),
        shoal_semaphore(s, "l", 0, 0, NULL),
        shoal_barrier(s, "l", SHOAL_LIMIT_MAX + 1, 0, NULL),
        shoal_lock_list(s, SHOAL_KIND_BARRIER, NULL),
        shoal_queue_push(s, NULL, "", 0, NULL),
        shoal_queue_settle(s, "q", 1, -1, 0),
        shoal_service_register(s, "web", "turn", NULL)};
    for (size_t i = 0; i < COUNT_OF(refused); i++) {
        if (shoal_finish(refused[i]) != SHOAL_ERR_INVALID) {
            fprintf(stderr, "invalid call %zu was not refused: %s\n", i, shoal_error());
            exit(1);
        }
    }
}

static void check_paging_at_one_revision(struct shoal *s) {
    char keys[BATCH][12];
    struct shoal_step steps[BATCH];
    const struct shoal_key *key;
    for (int i = 0; i < PAGED_KEYS; i++) {
        (void)snprintf(keys[i % BATCH], sizeof(keys[0]), "%04d", i);
        steps[i % BATCH] = (struct shoal_step){.kind = SHOAL_STEP_PUT, .key = keys[i % BATCH]};
        EXPECT(i % BATCH < BATCH - 1 || shoal_finish(shoal_txn(s, "paged", steps, BATCH, NULL)) == 0);
    }
    struct shoal_op *list = shoal_kv_list(s, "paged", "", NULL);
    for (int i = 0; i < PAGED_KEYS; i++) {
        EXPECT(shoal_key_next(list, &key) == 0 && strtol(key->key, NULL, 10) == i);
        EXPECT(i > 0 || shoal_finish(shoal_kv_remove(s, "paged", "1000", NULL)) == 0);
    }
    EXPECT(shoal_key_next(list, &key) == SHOAL_DONE && shoal_finish(list) == 0);
    EXPECT(shoal_finish(shoal_kv_get(s, "paged", "1000", NULL)) == SHOAL_ERR_NOT_FOUND);
}

/* Frees the read, which must return that many keys and then that status. */
static struct shoal_kv_summary summary_of(struct shoal_op *op, int keys, int status) {
    const struct shoal_kv_summary *summary;
    const struct shoal_key *key;
    for (int i = 0; i < keys; i++) {
        EXPECT(shoal_key_next(op, &key) == 0);
    }
    EXPECT(shoal_key_next(op, &key) == status && shoal_kv_summary(op, &summary) == 0);
    const struct shoal_kv_summary copy = *summary;
    shoal_op_free(op);
    return copy;
}

#define READ(...) SHOAL_OPTIONS(shoal_read_options, __VA_ARGS__)

static void check_limits_and_counts(struct shoal *s) {
    const int keys = PAGED_KEYS - 1;
    const struct shoal_kv_summary all =
        summary_of(shoal_kv_list(s, "paged", "", READ(.limit = keys)), keys, SHOAL_DONE);
    EXPECT(!all.more && all.revision == all.latest_revision && all.incarnation < all.revision);
    EXPECT(summary_of(shoal_kv_list(s, "paged", "", READ(.limit = keys - 1)), keys - 1, SHOAL_DONE).more);
    EXPECT(!summary_of(shoal_kv_list(s, "paged", "", READ(.limit = UINT64_MAX)), keys, SHOAL_DONE).more);
    EXPECT(summary_of(shoal_kv_list(s, "paged", "1", READ(.count = true)), 0, SHOAL_DONE).count == 99);
    EXPECT(summary_of(shoal_kv_list(s, "paged", "1", READ(.count = true, .revision = all.revision - 1)), 0, SHOAL_DONE)
               .count == 100);

    EXPECT(summary_of(shoal_kv_get(s, "paged", "0001", NULL), 1, SHOAL_DONE).revision == all.revision);
    EXPECT(summary_of(shoal_kv_get(s, "paged", "1000", NULL), 0, SHOAL_ERR_NOT_FOUND).revision == all.revision);
    EXPECT(summary_of(shoal_kv_get(s, "absent", "k", NULL), 0, SHOAL_ERR_NOT_FOUND).latest_revision == 0);
    EXPECT(summary_of(shoal_kv_get(s, "paged", "k", READ(.revision = all.revision + 1)), 0, SHOAL_ERR_INVALID)
               .latest_revision == all.revision);
}

static uint64_t put_text(struct shoal *s, const char *space, const char *key, const char *value) {
    const struct shoal_txn_result *result;
    struct shoal_op *op = shoal_kv_put(s, space, key, value, strlen(value), NULL);
    EXPECT(shoal_txn_result(op, &result) == 0);
    const uint64_t revision = result->revision;
    shoal_op_free(op);
    return revision;
}

static void check_changes(struct shoal *s) {
    const struct shoal_key *key;
    const uint64_t first = put_text(s, "log", "k", "one"), second = put_text(s, "log", "k", "two");
    struct shoal_op *op = shoal_kv_get(s, "log", "k", READ(.value_size_max = 2));
    EXPECT(shoal_key_next(op, &key) == 0 && strcmp(key->value, "tw") == 0);
    shoal_op_free(op);
    op = shoal_kv_changes(s, "log", "", READ(.previous = true));
    EXPECT(shoal_key_next(op, &key) == 0 && key->revision == first && !key->previous);
    EXPECT(shoal_key_next(op, &key) == 0 && strcmp(key->value, "two") == 0 && strcmp(key->previous->value, "one") == 0);
    EXPECT(summary_of(op, 0, SHOAL_DONE).revision == second);

    op = shoal_kv_changes(s, "log", "", READ(.revision = second, .wait_ms = 20));
    EXPECT(summary_of(op, 0, SHOAL_DONE).revision == second);
    op = shoal_kv_changes(s, "log", "k", READ(.revision = second, .wait_ms = SHOAL_WAIT_MAX_MS));
    (void)put_text(s, "log", "other", "");
    EXPECT(!summary_of(op, 0, SHOAL_DONE).more);

    EXPECT(summary_of(shoal_kv_changes(s, "log", "k", READ(.revision = first, .local = true)), 1, SHOAL_DONE).revision >
           first);

    EXPECT(shoal_finish(shoal_space_compact(s, "log", second)) == 0);
    EXPECT(shoal_finish(shoal_space_compact(s, "log", second)) == SHOAL_ERR_STALE);
    EXPECT(shoal_finish(shoal_space_compact(s, "log", UINT64_MAX)) == SHOAL_ERR_INVALID);
    EXPECT(summary_of(shoal_kv_changes(s, "log", "", READ(.revision = first)), 0, SHOAL_ERR_STALE).oldest_revision ==
           second);
    EXPECT(!summary_of(shoal_kv_changes(s, "log", "", READ(.revision = second)), 1, SHOAL_DONE).more);
}

static void check_settings(struct shoal *s) {
    const struct shoal_space *space;
    EXPECT(shoal_finish(shoal_space_stat(s, "set")) == SHOAL_ERR_NOT_FOUND);
    EXPECT(shoal_finish(shoal_space_set(s, "set", NULL)) == 0);
    struct shoal_op *op = shoal_space_stat(s, "set");
    EXPECT(shoal_space_next(op, &space) == 0 && !space->has_history_settings && space->history_changes_max == 10000);
    EXPECT(space->quota_bytes == 64 << 20 && shoal_space_next(op, &space) == SHOAL_DONE && shoal_finish(op) == 0);

    EXPECT(shoal_finish(shoal_space_set(s, "set", SHOAL_OPTIONS(shoal_space_options, .history_ms = SHOAL_FOREVER))) ==
           0);
    EXPECT(shoal_finish(shoal_space_set_quota(s, "set", 1000)) == 0);
    op = shoal_space_stat(s, "set");
    EXPECT(shoal_space_next(op, &space) == 0 && space->has_history_settings && space->quota_bytes == 1000);
    EXPECT(space->history_ms_max == SHOAL_FOREVER && space->history_changes_max == 10000);
    shoal_op_free(op);
}

static void check_lease_inspection(struct shoal *s) {
    const struct shoal_txn_result *result;
    const struct shoal_key *key;
    uint64_t ttl_ms = 0, left_ms = 0;
    struct shoal_op *put =
        shoal_kv_put(s, "leased", "k", "", 0, SHOAL_OPTIONS(shoal_write_options, .ttl_ms = SHOAL_TTL_MAX_MS));
    EXPECT(shoal_txn_result(put, &result) == 0);
    for (int keys = 0; keys < 2; keys++) {
        struct shoal_op *op = shoal_lease_inspect(s, "leased", result->revision, keys);
        EXPECT(shoal_lease_time_left(op, &ttl_ms, &left_ms) == 0);
        EXPECT(ttl_ms == SHOAL_TTL_MAX_MS && left_ms <= ttl_ms && left_ms > ttl_ms / 2);
        EXPECT(!keys || (shoal_key_next(op, &key) == 0 && strcmp(key->key, "k") == 0));
        EXPECT(shoal_key_next(op, &key) == SHOAL_DONE && shoal_finish(op) == 0);
    }
    struct shoal_op *op = shoal_lease_inspect(s, "leased", result->revision + 1, true);
    EXPECT(shoal_lease_time_left(op, &ttl_ms, &left_ms) == SHOAL_ERR_EXPIRED);
    shoal_op_free(op);
    shoal_op_free(put);
}

static void check_keep_alive(struct shoal *s) {
    const struct shoal_txn_result *result;
    const struct shoal_lease *lease;
    struct shoal_op *put = shoal_kv_put(s, "a", "k", "", 0, SHOAL_OPTIONS(shoal_write_options, .ttl_ms = 3000));
    EXPECT(shoal_txn_result(put, &result) == 0);
    struct shoal_op *keeper = shoal_op_set_wait(shoal_lease_keep_alive(s, "a", result->revision, 3000), 20);
    do {
        EXPECT(shoal_wait(keeper) == SHOAL_PENDING && shoal_lease_state(keeper, &lease) == 0);
    } while (lease->expires_at_ms == 0);
    const struct shoal_step revoke = {.kind = SHOAL_STEP_REVOKE, .number = lease->id};
    EXPECT(shoal_finish(shoal_txn(s, "a", &revoke, 1, NULL)) == 0);
    EXPECT(shoal_finish(keeper) == SHOAL_ERR_EXPIRED);
}

static void check_lock(struct shoal *s) {
    const struct shoal_lock_options *long_lease = SHOAL_OPTIONS(shoal_lock_options, .ttl_ms = SHOAL_TTL_MAX_MS);
    const struct shoal_lease *lease;
    struct shoal_op *first = shoal_lock(s, "l", 0, long_lease);
    EXPECT(shoal_lease_state(first, &lease) == 0);
    const uint64_t token = lease->id;
    EXPECT(shoal_finish(shoal_lock(s, "l", 0, long_lease)) == SHOAL_ERR_TIMEOUT);
    EXPECT(shoal_disown(first) == 0 && shoal_finish(first) == 0);

    struct shoal_op *adopted =
        shoal_lock(s, "l", 0, SHOAL_OPTIONS(shoal_lock_options, .ttl_ms = SHOAL_TTL_MAX_MS, .token = token));
    EXPECT(shoal_lease_state(adopted, &lease) == 0 && lease->id == token);
    shoal_op_free(adopted); /* releases it, or the next lock would wait for a day */

    struct shoal_op *next = shoal_lock(s, "l", SHOAL_FOREVER, SHOAL_OPTIONS(shoal_lock_options, .ttl_ms = 3000));
    EXPECT(shoal_lease_state(next, &lease) == 0 && lease->id > token);
    EXPECT(shoal_finish(shoal_lock_release(s, "l", lease->id)) == 0);
    EXPECT(shoal_wait(next) == SHOAL_ERR_EXPIRED && shoal_unlock(next) == SHOAL_ERR_EXPIRED);
}

static void check_queue(struct shoal *s) {
    const struct shoal_queue_options *options = SHOAL_OPTIONS(shoal_queue_options, .ttl_ms = SHOAL_TTL_MAX_MS);
    const struct shoal_queue_job *job;
    EXPECT(shoal_finish(shoal_queue_push(s, "q", "a\0b", 3, NULL)) == 0);
    struct shoal_op *take = shoal_queue_take(s, "q", 0, options);
    EXPECT(shoal_queue_job(take, &job) == 0 && job->tries == 1);
    shoal_op_free(take); /* returns the value */
    take = shoal_queue_take(s, "q", SHOAL_FOREVER, options);
    EXPECT(shoal_queue_job(take, &job) == 0 && job->tries == 2);
    EXPECT(job->value_size == 3 && memcmp(job->value, "a\0b", 3) == 0);
    EXPECT(shoal_queue_finish(take, SHOAL_QUEUE_DONE) == 0);
    EXPECT(shoal_finish(shoal_queue_pop(s, "q", 0, NULL)) == SHOAL_ERR_NOT_FOUND);
}

/* The second take sees the value only after the first one has been reversed. With one try, it must not have used any.
 */
static void check_unseen_value_returns(struct shoal *s, bool pops) {
    const struct shoal_queue_options *options =
        SHOAL_OPTIONS(shoal_queue_options, .ttl_ms = SHOAL_TTL_MAX_MS, .tries = 1);
    const struct shoal_queue_job *job;
    EXPECT(shoal_finish(shoal_queue_push(s, "unseen", "v", 1, NULL)) == 0);
    struct shoal_op *unseen = (pops ? shoal_queue_pop : shoal_queue_take)(s, "unseen", SHOAL_FOREVER, options);
    for (bool is_taken = false; !is_taken;) {
        const struct shoal_key *key;
        struct shoal_op *keys = shoal_kv_list(s, "queue/unseen", pops ? "item/" : "taken/", NULL);
        is_taken = shoal_key_next(keys, &key) == (pops ? SHOAL_DONE : 0);
        shoal_op_free(keys);
    }
    shoal_op_free(unseen);
    struct shoal_op *take = shoal_queue_take(s, "unseen", 60000, options);
    EXPECT(shoal_queue_job(take, &job) == 0 && job->tries == 1 && strcmp(job->value, "v") == 0);
    EXPECT(shoal_queue_finish(take, SHOAL_QUEUE_DONE) == 0);
    shoal_op_free(take);
}

static void follow(struct shoal *s) {
    const struct shoal_watch_event *event;
    const struct shoal_lease *lease;
    struct shoal_op *lock = shoal_lock(s, "follower", 0, NULL);
    EXPECT(shoal_lease_state(lock, &lease) == 0);
    const uint64_t token = lease->id;
    struct shoal_op *watch = shoal_watch(s, "feed", "", NULL);
    do {
        EXPECT(shoal_watch_next(watch, &event) == 0);
        if (event->key || event->kind == SHOAL_WATCH_RESET) {
            puts(event->key ? event->key->key : "reset");
            EXPECT(fflush(stdout) == 0);
        }
    } while (!event->key || strcmp(event->key->key, "end") != 0);
    EXPECT(shoal_lease_state(lock, &lease) == 0 && lease->id == token && shoal_unlock(lock) == 0);
}

int main(int argc, char **argv) {
    struct shoal *s;
    EXPECT(argc > 2);
    EXPECT(shoal_open(
               SHOAL_OPTIONS(shoal_open_options, .dirs = (const char *const *)argv + 2, .dir_count = (size_t)argc - 2),
               &s) == 0);
    if (strcmp(argv[1], "follow") == 0) {
        follow(s);
    } else {
        check_invalid_arguments(s);
        check_paging_at_one_revision(s);
        check_limits_and_counts(s);
        check_changes(s);
        check_settings(s);
        check_lease_inspection(s);
        check_keep_alive(s);
        check_lock(s);
        check_queue(s);
        check_unseen_value_returns(s, true);
        check_unseen_value_returns(s, false);
    }
    shoal_close(s);
    return 0;
}
