/*
 * read_back PREFIX COUNT DIR...: reads the files PREFIX00000000, PREFIX00000001, ... through the node of each data
 * directory, and prints the results in the format of `shoal bench --history`. Each node counts as one client. A failed
 * read is retried for READ_TIMEOUT_S seconds.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/lib/shoal.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "crypto/identity.h"

#define FIRST_CLIENT 1000000000 /* above the clients of a benchmark */
#define READ_TIMEOUT_S 30
#define PAUSE_US 100000
#define COUNT_MAX 100000000
#define NAME_SIZE 128

static uint64_t now_ns(void) {
    struct timespec t;
    CHECK(clock_gettime(CLOCK_MONOTONIC, &t) == 0);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

/* Returns 0 and the digest, or an error. */
static int read_file(const char *dir, const char *name, struct digest *ret_digest) {
    struct shoal *s;
    struct digest_state state;
    const uint8_t *bytes;
    size_t size;
    int rc = shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &dir, .dir_count = 1), &s);
    struct shoal_op *get = shoal_get(s, name, NULL);
    digest_begin(&state);
    while (rc == 0 && (rc = shoal_read(get, &bytes, &size)) == 0) {
        digest_add(&state, bytes, size);
    }
    digest_end(&state, ret_digest);
    shoal_close(s);
    return rc == SHOAL_DONE ? 0 : rc;
}

static void read_one(const char *dir, unsigned client, const char *name) {
    struct digest d;
    char hex[HEX_SIZE(DIGEST_SIZE)];
    uint64_t began = now_ns(), call = began;
    int rc = read_file(dir, name, &d);
    while (rc != 0 && rc != ERR_NOT_FOUND && now_ns() - began < READ_TIMEOUT_S * 1000000000ull) {
        usleep(PAUSE_US);
        call = now_ns();
        rc = read_file(dir, name, &d);
    }
    printf("{\"client\":%u,\"op\":\"read\",\"key\":\"%s\",\"value\":", FIRST_CLIENT + client, name);
    if (rc == 0) {
        hex_encode(d.bytes, sizeof(d.bytes), hex);
        printf("\"%s\"", hex);
    } else {
        printf("null");
    }
    printf(",\"call\":%" PRIu64 ",\"return\":%" PRIu64 ",\"result\":\"%s\"}\n", call, now_ns(),
           rc == 0               ? "ok"
           : rc == ERR_NOT_FOUND ? "absent"
                                 : "fail");
}

int main(int argc, char **argv) {
    char name[NAME_SIZE];
    long count = argc > 3 ? strtol(argv[2], NULL, 10) : 0;
    if (count <= 0 || count > COUNT_MAX || strlen(argv[1]) > NAME_SIZE / 2 || crypto_init() != 0) {
        fprintf(stderr, "usage: read_back PREFIX COUNT DIR...\n");
        return 2;
    }
    for (int i = 3; i < argc; i++) {
        for (long n = 0; n < count; n++) {
            snprintf(name, sizeof(name), "%s%08ld", argv[1], n);
            read_one(argv[i], (unsigned)(i - 3), name);
        }
    }
    return fflush(stdout) == 0 ? 0 : 1;
}
