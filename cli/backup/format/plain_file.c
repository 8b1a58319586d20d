/* Writes and reads the value of a plain file as text. The members are in alphabetical order. */
#include "cli/backup/format/plain_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/buf.h"

#define START "{\"removed\":false,\"versions\":[{\"blocks\":["
#define END "}]}"
#define MEMBER(name) ",\"" name "\":"
#define NUMBER_SIZE 24
#define DIGITS_MAX 19 /* so many cannot overflow */

/* ---- writing ---------------------------------------------------------------------------------------------------- */

bool plain_file_accepts(const struct shoal_file *file) {
    const bool has_lock = file->lock.retention != SHOAL_RETENTION_NONE || file->lock.legal_hold;
    return !has_lock && file->revision == 0 && !file->is_marker && !file->composed;
}

static void put_text(struct buf *out, const char *text) {
    buf_append(out, text, strlen(text));
}

static void put_hex(struct buf *out, const char *before, const void *bytes, size_t size) {
    put_text(out, before);
    put_text(out, "\"");
    char *hex = (char *)buf_extend(out, HEX_SIZE(size));
    CHECK(hex);
    if (size > 0) {
        hex_encode(bytes, size, hex);
    }
    hex[2 * size] = '"';
}

static void put_number(struct buf *out, const char *before, uint64_t number) {
    char text[NUMBER_SIZE];
    const char *quote = number > RECORD_EXACT_MAX ? "\"" : "";
    (void)snprintf(text, sizeof(text), "%s%" PRIu64 "%s", quote, number, quote);
    put_text(out, before);
    put_text(out, text);
}

char *plain_file_encode(const struct shoal_file *file, const struct digest *block) {
    const struct shoal_system *system = &file->system;
    const bool has_system = system->summary_size > 0 || system->details_size > 0;
    struct buf out;
    CHECK(plain_file_accepts(file));
    buf_init(&out, SIZE_MAX);
    put_text(&out, START);
    if (block) {
        put_hex(&out, "", block, DIGEST_SIZE);
    }
    put_text(&out, "]");

    if (has_system) {
        put_hex(&out, MEMBER("details"), system->details, system->details_size);
    }
    put_hex(&out, MEMBER("digest"), &file->digest, DIGEST_SIZE);
    put_number(&out, MEMBER("mode"), file->attributes.mode);
    put_number(&out, MEMBER("modified_ms"), file->modified_ms);
    put_number(&out, MEMBER("mtime_ns"), file->attributes.mtime_ns);
    put_number(&out, MEMBER("size"), file->raw_size);
    if (has_system) {
        put_hex(&out, MEMBER("summary"), system->summary, system->summary_size);
    }
    put_hex(&out, MEMBER("user"), file->attributes.user, file->attributes.user_size);
    put_hex(&out, MEMBER("version"), &file->version, sizeof(file->version));
    put_text(&out, END);

    CHECK(!out.error);
    char *value = strndup((const char *)out.bytes, out.size);
    CHECK(value);
    buf_release(&out);
    return value;
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

struct plain_reader {
    const char *at;
    bool failed; /* sticky */
};

static void require(struct plain_reader *r, bool holds) {
    if (!holds) {
        *r = (struct plain_reader){.at = "", .failed = true};
    }
}

/* Skips `text` if it comes next. */
static bool skip(struct plain_reader *r, const char *text) {
    if (strncmp(r->at, text, strlen(text)) != 0) {
        return false;
    }
    r->at += strlen(text);
    return true;
}

static void expect(struct plain_reader *r, const char *text) {
    const bool is_next = skip(r, text);
    require(r, is_next);
}

/* Returns the number of bytes. */
static size_t get_hex(struct plain_reader *r, const char *before, uint8_t *out, size_t size_max) {
    expect(r, before);
    expect(r, "\"");
    const size_t size = strspn(r->at, "0123456789abcdef") / 2;
    require(r, size <= size_max);
    if (r->failed) {
        return 0;
    }

    record_unhex(r->at, size, out);
    r->at += 2 * size;
    expect(r, "\"");
    return size;
}

static void get_fixed(struct plain_reader *r, const char *before, uint8_t *out, size_t size) {
    const size_t found = get_hex(r, before, out, size);
    require(r, found == size);
}

static uint64_t get_number(struct plain_reader *r, const char *before, uint64_t max) {
    expect(r, before);
    const bool is_quoted = skip(r, "\"");
    const size_t digits = strspn(r->at, "0123456789");
    const bool has_leading_zero = digits > 1 && r->at[0] == '0';
    const uint64_t number = strtoull(r->at, NULL, 10);
    r->at += digits;
    require(r, digits > 0 && digits <= DIGITS_MAX && !has_leading_zero);
    require(r, number <= max && is_quoted == (number > RECORD_EXACT_MAX));
    if (is_quoted) {
        expect(r, "\"");
    }
    return number;
}

static void get_blocks(struct plain_reader *r, json_t *out) {
    for (const char *separator = ""; !skip(r, "]"); separator = ",") {
        struct digest block;
        expect(r, separator);
        const char *quote = r->at;
        get_fixed(r, "", block.bytes, DIGEST_SIZE);
        if (r->failed) {
            return;
        }
        record_append(out, json_stringn_nocheck(quote + 1, 2 * (size_t)DIGEST_SIZE));
    }
}

static void get_members(struct plain_reader *r, struct saved_version *out) {
    out->system = (struct shoal_system){.summary = out->summary, .details = out->details};
    out->attributes.user = out->user;
    const bool has_system = skip(r, MEMBER("details"));
    if (has_system) {
        out->system.details_size = get_hex(r, "", out->details, sizeof(out->details));
    }
    get_fixed(r, MEMBER("digest"), out->digest.bytes, DIGEST_SIZE);
    out->attributes.mode = (uint32_t)get_number(r, MEMBER("mode"), UINT32_MAX);
    out->modified_ms = get_number(r, MEMBER("modified_ms"), UINT64_MAX);
    out->attributes.mtime_ns = get_number(r, MEMBER("mtime_ns"), UINT64_MAX);
    out->size = get_number(r, MEMBER("size"), UINT64_MAX);
    if (has_system) {
        out->system.summary_size = get_hex(r, MEMBER("summary"), out->summary, sizeof(out->summary));
    }
    out->attributes.user_size = get_hex(r, MEMBER("user"), out->user, sizeof(out->user));
    get_fixed(r, MEMBER("version"), out->id.bytes, sizeof(out->id.bytes));
}

json_t *plain_file_decode(const char *value, struct saved_version *out) {
    struct plain_reader r = {.at = value};
    json_t *blocks = json_array();
    CHECK(blocks);
    expect(&r, START);
    get_blocks(&r, blocks);
    get_members(&r, out);
    if (strcmp(r.at, END) != 0) {
        json_decref(blocks);
        return NULL;
    }

    out->blocks = blocks;
    out->swarm_digest = out->digest;
    out->data_size = out->size;
    out->lock = (struct shoal_object_lock){0};
    out->is_marker = out->is_lost = false;
    out->inode = out->extents = NULL;
    return blocks;
}

bool plain_file_has_version(const char *value, const struct shoal_version *id) {
    const size_t end_size = strlen(MEMBER("version") "\"\"" END) + 2 * sizeof(id->bytes);
    const size_t size = strlen(value);
    struct shoal_version found;
    if (size < end_size || strncmp(value, START, strlen(START)) != 0) {
        return false;
    }
    struct plain_reader r = {.at = value + size - end_size};
    get_fixed(&r, MEMBER("version"), found.bytes, sizeof(found.bytes));
    return !r.failed && memcmp(&found, id, sizeof(found)) == 0;
}
