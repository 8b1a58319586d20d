#include "cli/spaces.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"

#define COUNTED_MAX ((size_t)1 << 26) /* bytes of a value that is too large: the input may have no end */

struct space_text space_text_of(const char *text) {
    return (struct space_text){text, strlen(text)};
}

struct space_bytes space_bytes_of(const char *text) {
    return (struct space_bytes){(const uint8_t *)text, strlen(text)};
}

static int refuse_name(struct cli_args *args, const char *name, size_t size) {
    return cli_refuse(args, "space name '%.40s...' is too long: it has %zu bytes, and at most %d are allowed", name,
                      size, SPACE_NAME_MAX);
}

int spaces_check_name(struct cli_args *args, const char *name) {
    struct name parsed;
    size_t size = strlen(name);
    if (size > SPACE_NAME_MAX) {
        return refuse_name(args, name, size);
    }
    return name_parse(name, size, &parsed) == 0
               ? CLI_END
               : cli_refuse(args, "invalid space name '%s': spaces follow the naming rules of files", name);
}

int spaces_name(struct cli_args *args, const char *kind, const char *name, char out[SPACE_NAME_MAX + 1]) {
    int size = snprintf(out, SPACE_NAME_MAX + 1, "%s/%s", kind, name);
    return size > SPACE_NAME_MAX ? refuse_name(args, out, (size_t)size) : spaces_check_name(args, out);
}

int spaces_check_key(struct cli_args *args, const char *key) {
    size_t size = strlen(key);
    if (size == 0 || size > SPACE_KEY_MAX || !cbor_is_text((const uint8_t *)key, size)) {
        return cli_refuse(args, "invalid key '%.40s' (%zu bytes): a key is 1 to %d bytes of UTF-8", key, size,
                          SPACE_KEY_MAX);
    }
    return CLI_END;
}

int spaces_parse_lease(const char *text, uint64_t *ret_ms) {
    int rc = parse_duration(text, ret_ms);
    return rc == 0 && (*ret_ms < LEASE_LEAST_MS || *ret_ms > LEASE_MOST_MS) ? ERR_INVALID : rc;
}

bool spaces_parse_number(const char *text, int64_t *ret_number) {
    char again[24];
    *ret_number = strtoll(text, NULL, 10);
    (void)snprintf(again, sizeof(again), "%" PRId64, *ret_number);
    return strcmp(text, again) == 0;
}

static uint64_t number_of(const char *id) {
    struct digest d;
    digest_of(id, strlen(id), &d);
    return get_u64(d.bytes) | 1;
}

int spaces_renew_lease(struct local *l, const char *space, uint64_t lease) {
    const struct client_message m = {.kind = CLIENT_RENEW, .u.space = {.name = space_text_of(space), .lease = lease}};
    struct client_message answer;
    int rc = local_send(l, &m);
    return rc < 0 ? rc : local_expect(l, CLIENT_RESULT, &answer, NULL);
}

uint64_t spaces_renewal_due_ms(uint64_t renewed_ms, uint64_t lasts_ms) {
    CHECK(lasts_ms >= SPACES_RENEWALS);
    uint64_t every_ms =
        lasts_ms / SPACES_RENEWALS < SPACES_RENEW_MS_MAX ? lasts_ms / SPACES_RENEWALS : SPACES_RENEW_MS_MAX;
    return (renewed_ms / every_ms + 1) * every_ms;
}

int spaces_unsure(struct local *l, const char *what, int status) {
    if (local_usable(l) || (status != ERR_CLOSED && status != ERR_TIMEOUT)) {
        return status;
    }
    (void)snprintf(l->error, sizeof(l->error),
                   "%s: the node did not respond, so the outcome is unknown; check before you retry, or use --id",
                   what);
    return ERR_UNSURE;
}

static bool any_changes(const struct space_step *steps, uint32_t count) {
    bool any = false;
    for (uint32_t i = 0; i < count; i++) {
        any = any || (steps[i].when != SPACE_IF && steps[i].kind != SPACE_GET);
    }
    return any;
}

/* What was refused is refused again, so that it does not happen after somebody was told that it has not. */
static void say_remembered(struct local *l) {
    size_t size = strlen(l->error);
    (void)snprintf(l->error + size, sizeof(l->error) - size,
                   "; a retry with this --id returns the same result for 24 hours");
}

int spaces_ask(struct local *l, const char *space, const struct space_step *steps, uint32_t count,
               struct space_answer *ret_answer, struct rows_reader *ret_rows) {
    return spaces_ask_once(l, space, NULL, steps, count, ret_answer, ret_rows);
}

int spaces_ask_once(struct local *l, const char *space, const char *id, const struct space_step *steps, uint32_t count,
                    struct space_answer *ret_answer, struct rows_reader *ret_rows) {
    struct client_message m = {.kind = CLIENT_TRANSACT,
                               .u.space = {.name = space_text_of(space), .once = id ? number_of(id) : 0}};
    struct client_message answer;
    char reason[SPACE_REASON_SIZE];
    const char *refusal = space_steps_reason(steps, count, reason);
    struct buf encoded;
    if (refusal) {
        (void)snprintf(l->error, sizeof(l->error), "%s: %s", space, refusal);
        return ERR_INVALID;
    }
    buf_init(&encoded, CLIENT_DATA_MAX);
    space_steps_encode(steps, count, &encoded);
    CHECK(encoded.error == 0);
    int rc = local_send(l, &m);
    m = (struct client_message){.kind = CLIENT_DATA, .u.data = {encoded.bytes, encoded.size}};
    rc = rc ? rc : local_send(l, &m);
    rc = rc ? rc : local_send(l, &(const struct client_message){.kind = CLIENT_END});
    buf_release(&encoded);
    rc = rc < 0 ? rc : local_expect(l, CLIENT_SPACE_REPLY, &answer, ret_rows);
    if (rc == 0) {
        *ret_answer = answer.u.answer;
    } else if (!any_changes(steps, count)) {
        rc = rc == ERR_UNSURE ? ERR_UNAVAILABLE : rc;
    } else if (id && (rc == ERR_PRECONDITION || rc == ERR_FULL || rc == ERR_EXPIRED || rc == ERR_TOO_LARGE)) {
        say_remembered(l);
    } else {
        rc = spaces_unsure(l, space, rc);
    }
    return rc;
}

int spaces_send_removal(struct local *l, const char *space) {
    const struct client_message m = {.kind = CLIENT_SPACE_SET,
                                     .u.space = {.name = space_text_of(space), .removes = true}};
    return local_send(l, &m);
}

void spaces_remove_unused(struct local *l, const char *space) {
    struct client_message answer;
    if (spaces_send_removal(l, space) >= 0) {
        (void)local_expect(l, CLIENT_RESULT, &answer, NULL);
    }
}

int spaces_each(struct local *l, void (*each)(void *ctx, const struct client_space *space), void *ctx) {
    struct client_message m = {.kind = CLIENT_SPACES, .u.spaces.from_start = true}, answer = {0};
    struct client_space e;
    struct rows_reader rows;
    int rc = 0;
    do {
        rc = local_send(l, &m);
        rc = rc < 0 ? rc : local_expect(l, CLIENT_SPACES_REPLY, &answer, &rows);
        while (rc == 0 && (rc = rows_next(&rows, &e)) == 0) {
            each(ctx, &e);
            m.u.spaces = (struct client_after){.id = e.id};
        }
        rc = rc == ERR_NOT_FOUND ? 0 : rc;
    } while (rc == 0 && answer.u.list.more);
    return rc == ERR_PROTOCOL ? local_broken(l) : rc;
}

static int read_page(struct local *l, const struct spaces_read *r, struct client_message *question, char *after,
                     struct space_answer *ret_answer) {
    struct client_message answer;
    struct rows_reader rows;
    struct space_row row;
    int rc = local_send(l, question);
    rc = rc < 0 ? rc : local_expect(l, CLIENT_SPACE_REPLY, &answer, &rows);
    if (rc != 0) {
        return rc;
    }
    *ret_answer = answer.u.answer;
    question->u.space.revision = answer.u.answer.revision;
    while (rc == 0 && (rc = rows_next(&rows, &row)) == 0) {
        memcpy(after, row.key.bytes, row.key.size);
        question->u.space.after = (struct space_text){after, row.key.size};
        rc = r->each(r->ctx, &row);
    }
    return rc == ERR_NOT_FOUND && rows.left == 0 ? 0 : rc == ERR_PROTOCOL ? local_broken(l) : rc;
}

int spaces_read_all(struct local *l, const struct spaces_read *r, struct space_answer *ret_answer) {
    struct client_message m = {.kind = CLIENT_KEYS,
                               .u.space = {.name = space_text_of(r->space),
                                           .keys = r->keys,
                                           .revision = r->revision,
                                           .limit = SPACES_PAGE,
                                           .stale = r->stale}};
    char after[SPACE_KEY_MAX];
    int rc = 0;
    do {
        rc = read_page(l, r, &m, after, ret_answer);
    } while (rc == 0 && ret_answer->more);
    return rc;
}

static int note_lease(void *ctx, const struct space_row *row) {
    *(uint64_t *)ctx = row->lease;
    return 0;
}

int spaces_check_leased(struct local *l, const char *space, const char *key, uint64_t lease) {
    uint64_t found = 0;
    struct space_answer a;
    struct spaces_read r = {
        .space = space, .keys.key = space_text_of(key), .stale = true, .each = note_lease, .ctx = &found};
    int rc = spaces_read_all(l, &r, &a);
    if (found != lease && local_usable(l)) {
        r.stale = false;
        rc = spaces_read_all(l, &r, &a);
    }
    if (rc == 0 && found != lease) {
        (void)snprintf(l->error, sizeof(l->error), "%s: another client removed or replaced the key %s", space, key);
        return ERR_NOT_FOUND;
    }
    return rc;
}

int spaces_read_value(struct local *l, uint8_t value[SPACE_VALUE_MAX + 1], size_t *ret_size) {
    size_t size = 0;
    for (ssize_t got = 1; got != 0 && size < COUNTED_MAX;) {
        size_t at = size > SPACE_VALUE_MAX ? 0 : size; /* what is too much is only counted */
        got = read(STDIN_FILENO, value + at, SPACE_VALUE_MAX + 1 - at);
        if (got < 0 && errno != EINTR) {
            (void)snprintf(l->error, sizeof(l->error), "%s: cannot read standard input: %s", l->command,
                           strerror(errno));
            return ERR_IO;
        }
        size += got > 0 ? (size_t)got : 0;
    }
    if (size > SPACE_VALUE_MAX) {
        return spaces_refuse_value(l, size);
    }
    *ret_size = size;
    return 0;
}

int spaces_refuse_value(struct local *l, size_t size) {
    (void)snprintf(l->error, sizeof(l->error),
                   "%s: the value has %zu bytes%s, and the limit is %d KiB; store larger data with 'shoal put'",
                   l->command, size, size >= COUNTED_MAX ? " or more" : "", SPACE_VALUE_MAX / 1024);
    return ERR_TOO_LARGE;
}

uint64_t spaces_number(const struct space_row *row) {
    char text[24] = "";
    memcpy(text, row->value.bytes, row->value.size < sizeof(text) ? row->value.size : sizeof(text) - 1);
    return strtoull(text, NULL, 10);
}

void spaces_print_value(FILE *out, struct space_bytes value) {
    if (cbor_is_text(value.bytes, value.size)) {
        format_json_pair(out, "value", (const char *)value.bytes, value.size);
    } else {
        fputs("\"hex\":\"", out);
        for (size_t i = 0; i < value.size; i++) {
            fprintf(out, "%02x", value.bytes[i]);
        }
        putc('"', out);
    }
}

void spaces_print_json(FILE *out, const struct space_row *row) {
    putc('{', out);
    format_json_pair(out, "key", row->key.bytes, row->key.size);
    if (row->version == 0) {
        fprintf(out, ",\"removed\":true,\"revision\":%s}", format_json_uint(row->changed).text);
        return;
    }
    putc(',', out);
    spaces_print_value(out, row->value);
    fprintf(out, ",\"revision\":%s,\"created\":%s,\"version\":%s", format_json_uint(row->changed).text,
            format_json_uint(row->created).text, format_json_uint(row->version).text);
    if (row->lease != 0) {
        fprintf(out, ",\"lease\":%s", format_json_uint(row->lease).text);
    }
    putc('}', out);
}
