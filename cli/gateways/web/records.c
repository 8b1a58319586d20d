/* The expiring records of sessions and share links. Their keys begin with the expiry, and so sort by it. */
#include "cli/gateways/web/records.h"

#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/system/system.h"

#define RANDOM_SIZE 20
#define DELETED_MAX 100 /* for each new record */
#define TIMEOUT_MS 10000
#define FIRST_KEY "0"
#define CLOCK_SKEW_MAX_MS ((uint64_t)10 * 60 * 1000) /* between dashboards */

const char *web_code_new(struct web_request *r, uint64_t expires_ms) {
    uint8_t random[RANDOM_SIZE];
    char digits[2 * RANDOM_SIZE + 1];
    CHECK(getentropy(random, sizeof(random)) == 0);
    http_hex(random, sizeof(random), digits);
    return http_arena_printf(&r->arena, "%0*" PRIx64 "%s", WEB_EXPIRY_DIGITS, expires_ms, digits);
}

uint64_t web_code_expiry(const char *code) {
    char digits[WEB_EXPIRY_DIGITS + 1] = "";
    const size_t size = strspn(code, "0123456789abcdef");
    if (size != WEB_EXPIRY_DIGITS + 2 * RANDOM_SIZE || code[size] != '\0') {
        return 0;
    }
    memcpy(digits, code, WEB_EXPIRY_DIGITS);
    return strtoull(digits, NULL, 16);
}

bool web_code_outlasts(const char *code, uint64_t lifetime_ms) {
    return web_code_expiry(code) > sys_wall_ms() + lifetime_ms + CLOCK_SKEW_MAX_MS;
}

struct web_new_record {
    const char *space, *key, *value;
    const char *deleted_end; /* NULL: no record has expired */
    unsigned expired;
    web_step *next;
};

/* An error of the listing recurs in the transaction, unless the space is only missing. */
static void expired_records_arrived(struct web_request *r) {
    struct web_new_record *record = r->record;
    const struct shoal_key *key;
    int rc;
    while ((rc = shoal_key_next(r->op, &key)) == 0 && record->expired < DELETED_MAX) {
        record->expired++;
        record->deleted_end = http_arena_printf(&r->arena, "%s~", key->key);
    }
    if (rc == SHOAL_PENDING) {
        return;
    }

    const struct shoal_step steps[] = {
        {.kind = SHOAL_STEP_PUT, .key = record->key, .value = record->value, .value_size = strlen(record->value)},
        {.kind = SHOAL_STEP_REMOVE, .key = FIRST_KEY, .end = record->deleted_end}};
    struct shoal_op *txn = shoal_txn(r->service->shoal, record->space, steps, record->deleted_end ? 2 : 1, NULL);
    web_follow_stream(r, shoal_op_set_timeout(txn, TIMEOUT_MS), record->next);
}

void web_record_add(struct web_request *r, const char *space, const char *key, json_t *value, web_step *next) {
    const char *now = http_arena_printf(&r->arena, "%0*" PRIx64, WEB_EXPIRY_DIGITS, sys_wall_ms());
    char *text = json_dumps(value, JSON_COMPACT);
    CHECK(text);
    r->record = http_arena_alloc(&r->arena, sizeof(*r->record));
    *r->record = (struct web_new_record){
        .space = space, .key = key, .value = http_arena_copy(&r->arena, text, strlen(text)), .next = next};
    free(text);
    json_decref(value);
    struct shoal_op *list =
        shoal_kv_list(r->service->shoal, space, FIRST_KEY, SHOAL_OPTIONS(shoal_read_options, .end = now));
    web_follow_stream(r, shoal_op_set_timeout(list, TIMEOUT_MS), expired_records_arrived);
}

const char *web_record_text(struct web_request *r, const struct shoal_key *record, const char *member) {
    json_t *value = json_loadb(record->value, record->value_size, 0, NULL);
    const char *text = json_string_value(json_object_get(value, member));
    if (text) {
        text = http_arena_copy(&r->arena, text, strlen(text));
    }
    json_decref(value);
    return text;
}

uint64_t web_record_number(const struct shoal_key *record, const char *member) {
    json_t *value = json_loadb(record->value, record->value_size, 0, NULL);
    const json_int_t number = json_integer_value(json_object_get(value, member));
    json_decref(value);
    return (uint64_t)number;
}
