/* Codecs for the fields that several messages share, and CBOR heads that are written after their content. */
#include "node/wire/fields.h"

#include <limits.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/scrubbed.h"

#define CONFIG_BYTES_MAX 1024 /* RAFT_REPLICAS_MAX rows of at most 17 bytes, plus a margin */
#define HEAD_MAX 9
#define MAJOR_MASK 0xe0

/* RFC 8949 §3.1: the top three bits of the initial byte. */
enum major { MAJOR_BYTES = 0x40, MAJOR_ARRAY = 0x80 };

uint32_t field_get_u32(struct cbor_reader *r) {
    return (uint32_t)cbor_get_uint(r, UINT32_MAX);
}

void field_put_status(struct buf *b, int status) {
    CHECK(status <= 0);
    CHECK(err_known(status));
    cbor_put_int(b, status);
}

int field_get_status(struct cbor_reader *r) {
    int64_t status = cbor_get_int(r);
    if (status > 0 || status < INT_MIN || !err_known((int)status)) {
        r->error = ERR_PROTOCOL;
        return 0;
    }
    return (int)status;
}

static void put_status(const void *member, struct buf *out) {
    field_put_status(out, *(const int *)member);
}

static void get_status(struct cbor_reader *r, void *member) {
    *(int *)member = field_get_status(r);
}

const struct field_codec field_status = {"(0 or a negative error)", 1, put_status, get_status};

bool field_are_nodes(const uint32_t *nodes, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < i; j++) {
            if (nodes[j] == nodes[i]) {
                return false;
            }
        }
        if (nodes[i] == 0) {
            return false;
        }
    }
    return true;
}

static void put_any_config(const void *member, struct buf *b) {
    const struct raft_config *config = member;
    CHECK(config->count <= RAFT_REPLICAS_MAX);
    cbor_put_uint(b, config->index);
    size_t at = b->size;
    raft_config_encode(config, b);
    CHECK(b->size - at <= CONFIG_BYTES_MAX);
    field_wrap_bytes(b, at);
}

static void get_any_config(struct cbor_reader *r, void *member) {
    struct raft_config *out = member;
    uint64_t index = cbor_get_uint(r, UINT64_MAX);
    size_t size = 0;
    const uint8_t *bytes = cbor_get_bytes(r, CONFIG_BYTES_MAX, &size);
    if (r->error) {
        return;
    }
    int rc = raft_config_decode(bytes, size, index, out);
    cbor_require(r, rc == 0);
}

static void put_config(const void *member, struct buf *b) {
    CHECK(((const struct raft_config *)member)->count > 0);
    put_any_config(member, b);
}

static void get_config(struct cbor_reader *r, void *member) {
    get_any_config(r, member);
    cbor_require(r, !r->error && ((const struct raft_config *)member)->count > 0);
}

const struct field_codec field_config = {"u64 and bytes", 2, put_config, get_config};
const struct field_codec field_any_config = {"u64 and bytes", 2, put_any_config, get_any_config};

static const struct field scrubbed_fields[] = {F_UINT(struct scrubbed, ended_ms), F_UINT(struct scrubbed, rows),
                                               F_UINT(struct scrubbed, chunks), F_UINT(struct scrubbed, found),
                                               F_RANGE(struct scrubbed, permille, 0, SCRUBBED_WHOLE)};
const struct schema scrubbed_schema = {SCHEMA(struct scrubbed, scrubbed_fields)};

/* Integers and lengths share the form of the head; only the major type differs. */
static void put_head(struct buf *b, enum major major, uint64_t argument) {
    size_t at = b->size;
    cbor_put_uint(b, argument);
    if (!b->error) {
        CHECK((b->bytes[at] & MAJOR_MASK) == 0);
        b->bytes[at] |= (uint8_t)major;
    }
}

void field_put_bytes_head(struct buf *b, size_t size) {
    put_head(b, MAJOR_BYTES, size);
}

/* Appends the head, and then moves it in front of the content that begins at `at`. */
static void wrap(struct buf *b, size_t at, enum major major, uint64_t argument) {
    size_t end = b->size;
    CHECK(at <= end);
    put_head(b, major, argument);
    if (b->error || at == end) {
        return;
    }
    uint8_t head[HEAD_MAX];
    size_t head_size = b->size - end;
    CHECK(head_size <= HEAD_MAX);
    memcpy(head, b->bytes + end, head_size);
    memmove(b->bytes + at + head_size, b->bytes + at, end - at);
    memcpy(b->bytes + at, head, head_size);
}

void field_wrap_bytes(struct buf *b, size_t at) {
    CHECK(at <= b->size);
    wrap(b, at, MAJOR_BYTES, b->size - at);
}

void field_wrap_array(struct buf *b, size_t at, uint64_t count) {
    wrap(b, at, MAJOR_ARRAY, count);
}
