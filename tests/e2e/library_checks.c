/* library_checks DIR PID: uses libshoal in the ways that the commands do not, against the node in DIR. The last checks
 * suspend and kill that node, whose process is PID. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "cli/lib/shoal.h"
#include "crypto/check.h"

#define LARGE_SIZE ((size_t)20 * 1024 * 1024)
#define THREADS 8
#define ROUNDS 25

static size_t read_all(struct shoal_op *get, const uint8_t *expected) {
    const uint8_t *bytes;
    size_t size, total = 0;
    int rc;
    for (; (rc = shoal_read(get, &bytes, &size)) == 0; total += size) {
        CHECK(memcmp(bytes, expected + total, size) == 0);
    }
    CHECK(rc == SHOAL_DONE);
    shoal_op_free(get);
    return total;
}

static void bad_arguments_fail_only_their_operation(struct shoal *s) {
    struct {
        struct shoal_get_options known;
        uint64_t later;
    } newer = {{.size = sizeof(newer)}, 1};
    const uint8_t *bytes;
    size_t size;
    CHECK(shoal_finish(NULL) == SHOAL_ERR_NOMEM);
    CHECK(shoal_finish(shoal_stat(s, NULL, NULL)) == SHOAL_ERR_INVALID);
    CHECK(shoal_finish(shoal_stat(s, "not/\xff", NULL)) == SHOAL_ERR_INVALID);
    CHECK(shoal_finish(shoal_get(s, "a", &newer.known)) == SHOAL_ERR_INVALID);
    CHECK(shoal_finish(shoal_remove(s, "a", SHOAL_OPTIONS(shoal_change_options, .if_absent = true))) ==
          SHOAL_ERR_INVALID);
    struct shoal_op *list = shoal_list(s, "", NULL);
    CHECK(shoal_read(list, &bytes, &size) == SHOAL_ERR_INVALID);
    shoal_op_free(list);
    CHECK(shoal_finish(shoal_stat(s, "missing", NULL)) == SHOAL_ERR_NOT_FOUND && strstr(shoal_error(), "missing"));
}

static void metadata_and_conditions_round_trip(struct shoal *s) {
    const struct shoal_meta meta = {"content-type", "text/plain"};
    const struct shoal_file *stored, *found;
    struct shoal_op *put =
        shoal_put_bytes(s, "m/a", "1", 1, SHOAL_OPTIONS(shoal_change_options, .meta = &meta, .meta_count = 1));
    CHECK(shoal_file_info(put, &stored) == 0);
    struct shoal_op *stat = shoal_stat(s, "m/a", NULL);
    CHECK(shoal_file_info(stat, &found) == 0 && found->meta_count == 1 &&
          strcmp(found->meta[0].value, meta.value) == 0);
    const struct shoal_change_options same = {.size = sizeof(same), .if_version = stored->version};
    CHECK(shoal_finish(shoal_put_bytes(s, "m/a", "2", 1, &same)) == 0);
    CHECK(shoal_finish(shoal_put_bytes(s, "m/a", "3", 1, &same)) == SHOAL_ERR_PRECONDITION);
    shoal_op_free(put);
    shoal_op_free(stat);
}

static bool has_shared_memory(void) {
    char line[512];
    bool found = false;
    FILE *maps = fopen("/proc/self/maps", "r");
    CHECK(maps);
    while (!found && fgets(line, sizeof(line), maps)) {
        found = strstr(line, "memfd:shoal-downloads") != NULL;
    }
    CHECK(fclose(maps) == 0);
    return found;
}

static void a_child_has_no_shared_memory(void) {
    const pid_t child = fork();
    CHECK(child >= 0);
    if (child == 0) {
        _exit(has_shared_memory());
    }
    int status;
    CHECK(waitpid(child, &status, 0) == child && status == 0);
}

static void stalled_transfers_delay_nothing(struct shoal *s) {
    uint8_t *content = malloc(LARGE_SIZE);
    const struct shoal_file *file;
    CHECK(content);
    for (size_t i = 0; i < LARGE_SIZE; i++) {
        content[i] = (uint8_t)(i * 2654435761u >> 13);
    }
    CHECK(shoal_finish(shoal_put_bytes(s, "large", content, LARGE_SIZE, NULL)) == 0);
    struct shoal_op *unread = shoal_get(s, "large", NULL), *cancelled = shoal_get(s, "large", NULL);
    struct shoal_op *unfinished = shoal_put(s, "unfinished", NULL);
    CHECK(shoal_file_info(unread, &file) == 0 && shoal_file_info(cancelled, &file) == 0);
    CHECK(shoal_write(unfinished, content, LARGE_SIZE / 4, NULL) == 0);
    shoal_op_free(cancelled);
    CHECK(read_all(shoal_get(s, "large", SHOAL_OPTIONS(shoal_get_options, .offset = 5)), content + 5) ==
          LARGE_SIZE - 5);
    CHECK(read_all(unread, content) == LARGE_SIZE);
    struct shoal_op *trusting = shoal_get(s, "large", SHOAL_OPTIONS(shoal_get_options, .trust_checksums = true));
    CHECK(read_all(trusting, content) == LARGE_SIZE);
    CHECK(has_shared_memory());
    a_child_has_no_shared_memory();
    shoal_op_free(unfinished);
    CHECK(shoal_finish(shoal_stat(s, "unfinished", NULL)) == SHOAL_ERR_NOT_FOUND);
    free(content);
}

/* They exceed the streams of a connection, and their content exceeds the memory of the handle. */
static void a_thousand_uploads_are_written_in_turns(struct shoal *s) {
    enum { UPLOADS = 1000, TURNS = 3, PIECE = 25000, SIZE = TURNS * PIECE, CONTENTS = 7 };
    static uint8_t content[SIZE + CONTENTS];
    struct shoal_op *puts[UPLOADS];
    char names[UPLOADS][16];
    for (size_t i = 0; i < sizeof(content); i++) {
        content[i] = (uint8_t)(i * 2654435761u >> 13);
    }
    for (unsigned i = 0; i < UPLOADS; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "turns/%u", i);
        puts[i] = shoal_put(s, names[i], SHOAL_OPTIONS(shoal_change_options, .expected_size = i % 2 ? SIZE : 0));
    }
    for (size_t at = 0; at < SIZE; at += PIECE) {
        for (size_t i = 0; i < UPLOADS; i++) {
            CHECK(shoal_write(puts[i], content + i % CONTENTS + at, PIECE, NULL) == 0);
        }
    }
    for (size_t i = 0; i < UPLOADS; i++) {
        CHECK(shoal_write_end(puts[i]) == 0);
    }
    for (size_t i = 0; i < UPLOADS; i++) {
        CHECK(shoal_finish(puts[i]) == 0);
        CHECK(read_all(shoal_get(s, names[i], NULL), content + i % CONTENTS) == SIZE);
    }
}

/* Only the observer's handle runs after the one call. */
static void a_wait_without_time_sends_the_request(struct shoal *s, struct shoal *observer) {
    const char *names[] = {"unseen-a/waited", "unseen-b/run"};
    for (size_t i = 0; i < 2; i++) {
        struct shoal_op *put = shoal_op_set_wait(shoal_put_bytes(s, names[i], "1", 1, NULL), 0);
        const uint64_t limit_ms = shoal_now_ms() + 60000;
        CHECK((i == 0 ? shoal_wait(put) : shoal_run(s, 0)) >= 0);
        while (shoal_finish(shoal_stat(observer, names[i], NULL)) != 0) {
            CHECK(shoal_now_ms() < limit_ms);
        }
        CHECK(shoal_finish(put) == 0);
    }
    shoal_close(observer);
}

static void *count_and_store(void *handle) {
    char name[32];
    (void)snprintf(name, sizeof(name), "threads/%d", gettid());
    for (int i = 0; i < ROUNDS; i++) {
        CHECK(shoal_finish(shoal_counter_add(handle, "threads", 1, NULL)) == 0);
        CHECK(shoal_finish(shoal_put_bytes(handle, name, &i, sizeof(i), NULL)) == 0);
        CHECK(read_all(shoal_get(handle, name, NULL), (const uint8_t *)&i) == sizeof(i));
    }
    return NULL;
}

/* The lock starts the library's own thread, which then polls for the others. */
static void threads_share_a_handle(struct shoal *s) {
    pthread_t threads[THREADS];
    const struct shoal_lease *lease;
    int64_t sum;
    for (int i = 0; i < THREADS; i++) {
        CHECK(pthread_create(&threads[i], NULL, count_and_store, s) == 0);
    }
    struct shoal_op *lock = shoal_lock(s, "threads", SHOAL_FOREVER, NULL);
    CHECK(shoal_lease_state(lock, &lease) == 0);
    for (int i = 0; i < THREADS; i++) {
        CHECK(pthread_join(threads[i], NULL) == 0);
    }
    CHECK(shoal_unlock(lock) == 0);
    CHECK(shoal_counter_value(shoal_counter_get(s, "threads"), &sum, NULL) == 0 && sum == (int64_t)THREADS * ROUNDS);
}

static void waits_end_by_limit_interrupt_and_timeout(struct shoal *s) {
    struct shoal_op *put = shoal_put(s, "never", NULL);
    int interrupt = eventfd(1, EFD_CLOEXEC);
    CHECK(shoal_wait(shoal_op_set_wait(put, 10)) == SHOAL_PENDING);
    CHECK(shoal_set_interrupt(s, interrupt) == 0);
    CHECK(shoal_wait(shoal_op_set_wait(put, SHOAL_FOREVER)) == SHOAL_ERR_ABORTED);
    CHECK(shoal_set_interrupt(s, -1) == 0);
    CHECK(shoal_finish(shoal_op_set_timeout(put, 10)) == SHOAL_ERR_TIMEOUT);
    close(interrupt);
}

static void key_changed(struct shoal_op *op, void *seen) {
    const struct shoal_watch_event *e;
    int rc;
    while ((rc = shoal_watch_next(op, &e)) == 0) {
        if (e->kind == SHOAL_WATCH_KEY && strcmp(e->key->value, "v") == 0) {
            ++*(int *)seen;
            shoal_op_free(op);
            return;
        }
    }
    CHECK(rc == SHOAL_PENDING);
}

static void key_stored(struct shoal_op *op, void *seen) {
    int rc = shoal_wait(op);
    if (rc != SHOAL_PENDING) {
        CHECK(rc == 0);
        ++*(int *)seen;
        shoal_op_free(op);
    }
}

static void a_libuv_loop_runs_until_the_last_callback(struct shoal *s) {
    uv_loop_t loop;
    int seen = 0;
    CHECK(uv_loop_init(&loop) == 0 && shoal_attach_uv(s, &loop) == 0);
    shoal_op_notify(shoal_watch(s, "loop", "", NULL), key_changed, &seen);
    shoal_op_notify(shoal_kv_put(s, "loop", "k", "v", 1, NULL), key_stored, &seen);
    CHECK(uv_run(&loop, UV_RUN_DEFAULT) == 0 && seen == 2);
    shoal_close(s);
    CHECK(uv_run(&loop, UV_RUN_DEFAULT) == 0 && uv_loop_close(&loop) == 0);
}

/* The upload has more credit than the socket takes, so it waits for the socket and not for the node's response. */
static void a_write_to_a_suspended_node_times_out(struct shoal *s, pid_t node) {
    static const uint8_t block[64 * 1024];
    struct shoal_op *put = shoal_put(s, "suspended", SHOAL_OPTIONS(shoal_change_options, .rewindable = true));
    int rc;
    CHECK(shoal_write(put, block, sizeof(block), NULL) == 0);
    CHECK(shoal_finish(shoal_stat(s, "suspended", NULL)) == SHOAL_ERR_NOT_FOUND);
    CHECK(kill(node, SIGSTOP) == 0);
    shoal_op_set_timeout(put, 200);
    while ((rc = shoal_write(put, block, sizeof(block), NULL)) == 0) {
    }
    CHECK(rc == SHOAL_ERR_TIMEOUT);
    CHECK(kill(node, SIGCONT) == 0);
    shoal_close(s);
}

/* No thread runs the handle's timers here, as in a process that has just been resumed. */
static void an_expired_lock_is_not_reported_as_held(const char *dir, pid_t node) {
    const struct shoal_lease *lease;
    struct shoal *s;
    CHECK(shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &dir, .dir_count = 1, .no_thread = true), &s) == 0);
    struct shoal_op *lock = shoal_lock(s, "expiring", SHOAL_FOREVER, SHOAL_OPTIONS(shoal_lock_options, .ttl_ms = 2000));
    CHECK(shoal_lease_state(lock, &lease) == 0);
    CHECK(kill(node, SIGKILL) == 0);
    while (shoal_finish(shoal_stat(s, "missing", NULL)) != SHOAL_ERR_UNREACHABLE) {
    }
    int rc;
    while ((rc = shoal_lease_state(lock, &lease)) == 0) {
        usleep(100 * 1000);
        if (shoal_now_ms() >= lease->expires_at_ms) {
            rc = shoal_lease_state(lock, &lease);
            break;
        }
    }
    CHECK(rc == SHOAL_ERR_EXPIRED);
    shoal_close(s);
}

static struct shoal *open_node(const char *dir) {
    struct shoal *s;
    CHECK(shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &dir, .dir_count = 1), &s) == 0);
    return s;
}

int main(int argc, char **argv) {
    CHECK(argc == 3);
    const pid_t node = (pid_t)strtol(argv[2], NULL, 10);
    struct shoal *s = open_node(argv[1]);
    bad_arguments_fail_only_their_operation(s);
    metadata_and_conditions_round_trip(s);
    stalled_transfers_delay_nothing(s);
    a_thousand_uploads_are_written_in_turns(s);
    a_wait_without_time_sends_the_request(s, open_node(argv[1]));
    threads_share_a_handle(s);
    waits_end_by_limit_interrupt_and_timeout(s);
    shoal_close(s);
    a_libuv_loop_runs_until_the_last_callback(open_node(argv[1]));
    a_write_to_a_suspended_node_times_out(open_node(argv[1]), node);
    an_expired_lock_is_not_reported_as_held(argv[1], node);
    return 0;
}
