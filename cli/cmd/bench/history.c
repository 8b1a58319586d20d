/* Writes the history of operations for an external linearizability checker. */
#include <inttypes.h>
#include <string.h>

#include "cli/cmd/bench/internal.h"
#include "cli/term/json.h"
#include "crypto/check.h"
#include "crypto/digest.h"

static const char *operation_name(const struct bench *b, const struct bench_client *c) {
    if (b->params->mode == BENCH_COUNTER) {
        return "add";
    }
    return c->writes ? "write" : "read";
}

void bench_history_write(const struct bench *b, const struct bench_client *c, const char *result) {
    const bool adds = b->params->mode == BENCH_COUNTER;
    const bool done = strcmp(result, "ok") == 0;
    const bool has_value = done || (!adds && c->writes);
    const char *op = operation_name(b, c);
    char key[sizeof(b->result->prefix) + sizeof("4294967295")];
    struct digest content = {0};
    CHECK(b->params->history);

    (void)snprintf(key, sizeof(key), "%s%0*" PRIu32, b->result->prefix, BENCH_DIGITS, c->key);
    if (has_value && !adds) {
        memcpy(b->content, c->stamp, BENCH_STAMP_SIZE);
        digest_of(b->content, b->params->size, &content);
    }
    JSON_LINE(
        b->params->history, json_uint("client", c->number), json_text("op", op), json_text("key", key),
        json_or_null(has_value, adds ? json_uint("value", c->sum) : json_hex("value", content.bytes, DIGEST_SIZE)),
        json_uint("call", c->call_ns), json_or_null(strcmp(result, "unknown") != 0, json_uint("return", b->now_ns)),
        json_text("result", result));
}
