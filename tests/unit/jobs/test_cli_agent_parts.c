/* The parts of an agent that need no swarm: settings, the trust file, the log spool and the marks. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/jobs/log_format.h"
#include "cli/jobs/runner/log_spool.h"
#include "cli/jobs/agent/marks.h"
#include "cli/jobs/settings.h"
#include "cli/jobs/stdin_stream.h"
#include "cli/jobs/trust.h"
#include "crypto/count_of.h"
#include "tests/unit/test.h"

#define STRINGS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define KEY_HEX "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

static int enter_scratch(void **state) {
    char path[] = "/tmp/shoal-agent-parts.XXXXXX";
    *state = mkdtemp(path) ? strdup(path) : NULL;
    return *state ? chdir(*state) : -1;
}

static int leave_scratch(void **state) {
    (void)unlink("trust");
    (void)unlink("pool.marks");
    const int rc = rmdir(*state);
    free(*state);
    return rc;
}

TEST(settings_give_ports_limits_and_needs) {
    char error[JOB_SETTINGS_ERROR_SIZE];
    struct job_settings s;
    const struct shoal_job_spec spec = {.memory_bytes = 1,
                                        .settings = STRINGS("port=http", "port=my-admin:81", "check=http:/up",
                                                            "timeout=90s", "signal=sigusr1", "grant=app/")};
    assert_true(job_settings_parse(&spec, &s, error));
    assert_int_equal(s.port_count, 2);
    assert_string_equal(s.ports[1].name, "MY_ADMIN");
    assert_int_equal(s.ports[1].number, 81);
    assert_string_equal(job_check_path(s.check), "/up");
    assert_int_equal(s.timeout_ms, 90000);
    assert_int_equal(s.stop_signal, SIGUSR1);
    assert_string_equal(s.needs[0], FEATURE_MEMORY_LIMIT);
    assert_string_equal(s.needs[1], FEATURE_CREDENTIALS);
    assert_null(s.needs[2]);
}

TEST(bad_and_unknown_settings_are_refused) {
    static const char *const bad[] = {"disk=1G",      "",           "port=",       "port=80",   "port=a:0",
                                      "port=a:65536", "port=a b",   "check=",      "check=tcp", "check=http://other/",
                                      "timeout=5",    "timeout=0s", "signal=STOP", "pids=0",    "pids",
                                      "grant=",       "sandbox=no"};
    char error[JOB_SETTINGS_ERROR_SIZE];
    struct job_settings s;
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        if (job_settings_parse(&(const struct shoal_job_spec){.settings = STRINGS(bad[i])}, &s, error)) {
            fail_msg("the setting '%s' was accepted", bad[i]);
        }
    }
    assert_false(
        job_settings_parse(&(const struct shoal_job_spec){.settings = STRINGS("port=a-b", "port=A_B")}, &s, error));
    assert_non_null(strstr(error, "twice"));
}

TEST(names_cannot_leave_the_directory) {
    static const char *const bad[] = {"", "/", "/a", "a//", "../", "a//b", ".", "..", "a/../b", "a/./b", "a/.."};
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        assert_false(job_path_is_safe(bad[i]));
    }
    assert_true(job_path_is_safe("a/.../..b/.c"));
    assert_true(job_path_is_safe("directory/"));
}

static bool load_trust(const char *text, struct trust *out) {
    FILE *f = fopen("trust", "w");
    assert_non_null(f);
    fputs(text, f);
    assert_int_equal(fclose(f), 0);
    return trust_load("trust", false, out);
}

TEST(trust_file_takes_only_whole_keys) {
    struct trust t;
    assert_true(load_trust("# staff\n\n  shoal-job-key " KEY_HEX " ann at work\r\nshoal-job-key\t" KEY_HEX, &t));
    assert_int_equal(t.count, 2);
    assert_int_equal(t.keys[1].bytes[1], 0x11);
    assert_false(load_trust("# shoal-job-key " KEY_HEX "\n", &t));
    assert_false(load_trust("shoal-job-key " KEY_HEX "\nshoal-job-key 0011\n", &t));
    assert_false(load_trust("shoal-job-secret " KEY_HEX "\n", &t));
}

static size_t make_frame(uint8_t *out, uint32_t number) {
    const uint32_t size = 1 + number * 7919 % LOG_FRAME_MAX;
    put_u32(out + LOG_AT_SIZE, size);
    put_u64(out + LOG_AT_OFFSET, number);
    out[0] = 1;
    memset(out + LOG_FRAME_HEADER_SIZE, (int)number, size);
    return LOG_FRAME_HEADER_SIZE + size;
}

TEST(full_spool_keeps_the_newest_frames_whole) {
    enum { FRAMES = 200, CAPACITY = 200003 };
    uint8_t frame[LOG_FRAME_HEADER_SIZE + LOG_FRAME_MAX];
    struct log_spool spool = {.directory = AT_FDCWD, .fd = -1, .capacity = CAPACITY};
    struct buf out;
    struct stat st;
    for (uint32_t n = 0; n < FRAMES; n++) {
        log_spool_push(&spool, frame, make_frame(frame, n));
    }
    assert_true(log_spool_is_full(&spool));
    assert_true(fstat(spool.fd, &st) == 0 && st.st_size <= CAPACITY);
    buf_init(&out, SIZE_MAX);
    while (!log_spool_is_empty(&spool)) {
        log_spool_pop(&spool, &out);
    }
    assert_true(out.size > CAPACITY - sizeof(frame));
    size_t at = 0;
    for (uint32_t n = (uint32_t)get_u64(out.bytes + LOG_AT_OFFSET); n < FRAMES; n++) {
        const size_t size = make_frame(frame, n);
        assert_true(at + size <= out.size);
        assert_memory_equal(out.bytes + at, frame, size);
        at += size;
    }
    assert_int_equal(at, out.size);
    buf_release(&out);
    log_spool_close(&spool);
}

static void assert_stored_marks(int directory, const char *expected) {
    struct marks m;
    assert_int_equal(marks_load(&m, directory, "pool"), 0);
    assert_int_equal(m.content.size, strlen(expected));
    assert_memory_equal(m.content.bytes, expected, strlen(expected));
    marks_release(&m);
}

TEST(marks_survive_appends_replacements_and_a_failed_write) {
    const int directory = open(*state, O_RDONLY | O_DIRECTORY);
    struct marks m;
    assert_int_equal(marks_load(&m, directory, "pool"), 0);
    marks_change(&m, "ab", 2, false);
    assert_int_equal(marks_sync(&m), 0);
    marks_change(&m, "c", 1, false);
    assert_int_equal(marks_sync(&m), 0);
    assert_stored_marks(directory, "abc");
    marks_change(&m, "x", 1, true);
    assert_int_equal(marks_sync(&m), 0);
    assert_stored_marks(directory, "x");
    assert_int_equal(unlink("pool.marks"), 0);
    marks_change(&m, "y", 1, false);
    assert_int_not_equal(marks_sync(&m), 0);
    assert_int_equal(marks_sync(&m), 0);
    assert_stored_marks(directory, "xy");
    marks_release(&m);
    close(directory);
}

TEST(standard_input_of_another_job_in_the_same_folder_is_refused) {
    const struct shoal_job_secret secret = {{1}};
    struct shoal_job_key key;
    struct shoal_job_signature end;
    struct stdin_stream own = {.files = "jobs/p/j/7/", .nonce = "one"}, other = {.files = own.files, .nonce = "two"};
    (void)state;
    assert_int_equal(shoal_job_key_of(&secret, &key), 0);
    assert_int_equal(shoal_job_sign_input(&secret, "jobs/p/j/7/one", 0, "", 0, &end), 0);
    assert_false(stdin_stream_accept(&other, &key, end.bytes, sizeof(end)));
    assert_true(stdin_stream_accept(&own, &key, end.bytes, sizeof(end)));
    assert_false(stdin_stream_accept(&own, &key, end.bytes, sizeof(end))); /* at the next position */
}

int main(void) {
    return tests_run(enter_scratch, leave_scratch);
}
