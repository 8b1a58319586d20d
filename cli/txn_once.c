#include "cli/txn_once.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"

#define SHARDS 64 /* a space has at most SPACE_LEASES_MAX leases */
#define OUTPUT_POLLS 10
#define OUTPUT_POLL_MS 100

/* A marker's value is empty (committed), the JSON output, or a negative status followed by a blank and a message. */
void txn_once_init(struct txn_once *once, const char *id, const struct buf *encoded) {
    const struct digest_part parts[] = {{id, strlen(id) + 1}, {encoded->bytes, encoded->size}};
    struct digest d;
    digest_of_parts(parts, 2, &d);
    hex_encode(d.bytes, sizeof(d.bytes), once->key);
    (void)snprintf(once->space, sizeof(once->space), "txn-id/%02d", d.bytes[0] % SHARDS);
    const struct space_text key = space_text_of(once->key);
    once->steps[0] = (struct space_step){.kind = SPACE_IF_CREATED, .keys.key = key};
    once->steps[1] = (struct space_step){
        .when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = key, .value = space_bytes_of(""), .number = LEASE_NEW};
    once->steps[2] = (struct space_step){
        .when = SPACE_THEN, .kind = SPACE_GRANT, .keys.span = SPACE_PREFIX, .number = (uint64_t)LEASE_MOST_MS};
}

void txn_once_record(const struct txn_once *once, struct local *l, uint64_t lease, const struct buf *output) {
    struct space_answer a;
    struct rows_reader rows;
    struct space_step put = once->steps[1];
    put.value = (struct space_bytes){output->bytes, output->size};
    put.number = lease;
    (void)spaces_ask(l, once->space, &put, 1, &a, &rows);
}

int txn_once_settle(const struct txn_once *once, struct local *l, int status, struct buf *ret_output) {
    char refusal[LOCAL_ERROR_MAX + 16], *message;
    struct space_step steps[TXN_ONCE_STEPS + 1] = {
        [TXN_ONCE_STEPS] = {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = space_text_of(once->key)}};
    struct space_row row = {0};
    (void)snprintf(refusal, sizeof(refusal), "%d %s", status, l->error);
    memcpy(steps, once->steps, sizeof(once->steps));
    steps[1].value = space_bytes_of(refusal);
    /* A concurrent attempt may be about to store its output. */
    for (int i = 0; i < OUTPUT_POLLS && row.value.size == 0; i++) {
        struct space_answer a;
        struct rows_reader rows;
        (void)poll(NULL, 0, i > 0 ? OUTPUT_POLL_MS : 0);
        int rc = spaces_ask(l, once->space, steps, TXN_ONCE_STEPS + 1, &a, &rows);
        if (rc != 0) {
            return rc == ERR_FULL ? rc : ERR_UNSURE;
        }
        if (a.held) {
            row.value = steps[1].value;
        } else if (rows_next(&rows, &row) != 0) {
            return local_broken(l);
        }
    }
    if (row.value.size == 0 || row.value.bytes[0] != '-') {
        buf_append(ret_output, row.value.bytes, row.value.size);
        return 0;
    }
    char stored[sizeof(refusal)];
    (void)snprintf(stored, sizeof(stored), "%.*s", (int)row.value.size, (const char *)row.value.bytes);
    status = (int)strtol(stored, &message, 10);
    if (status >= 0 || *message != ' ') {
        return local_broken(l);
    }
    (void)snprintf(l->error, sizeof(l->error), "%.*s", LOCAL_ERROR_MAX - 1, message + 1);
    return status;
}
