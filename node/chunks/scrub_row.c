/* Encodes the row of LOCAL that holds the position of a scrub and the result of the last one.
 *
 * The format has no stage numbers for the arc's tables after CLIENTS. A position in one of them is stored as a key of
 * CLIENTS that follows all real ones: LATER_PREFIX, the stage and the key. Releases that do not scrub those tables
 * continue with the chunks. */
#include <string.h>

#include "crypto/minmax.h"
#include "node/chunks/scrub_internal.h"

#define SCRUB_FORMAT 1
#define SCRUB_FIELDS 13
#define LATER_STAGES (SCRUB_CHUNKS - SCRUB_CLIENTS - 1)
#define LATER_PREFIX UINT32_MAX /* No arc begins there. */
#define LATER_HEAD_SIZE (sizeof(uint32_t) + 1)

static bool is_later(unsigned stage) {
    return stage > SCRUB_CLIENTS && stage < SCRUB_CHUNKS;
}

static void put_position(struct buf *b, const struct scrub_position *p) {
    if (!is_later(p->stage)) {
        cbor_put_uint(b, p->stage < SCRUB_CHUNKS ? p->stage : p->stage - LATER_STAGES);
        cbor_put_bytes(b, p->key, p->key_size);
        return;
    }
    uint8_t key[LATER_HEAD_SIZE + TXN_KEY_MAX];
    const size_t size = LATER_HEAD_SIZE + p->key_size;
    put_u32(key, LATER_PREFIX);
    key[LATER_HEAD_SIZE - 1] = (uint8_t)p->stage;
    memcpy(key + LATER_HEAD_SIZE, p->key, p->key_size);
    cbor_put_uint(b, SCRUB_CLIENTS);
    cbor_put_bytes(b, key, MIN(size, TXN_KEY_MAX)); /* A shortened key only repeats rows. */
}

static void get_position(struct cbor_reader *r, struct scrub_position *out) {
    const uint64_t stage = cbor_get_uint(r, SCRUB_STAGES - LATER_STAGES);
    const uint8_t *key = cbor_get_bytes(r, sizeof(out->key), &out->key_size);
    out->stage = (enum scrub_stage)(stage <= SCRUB_CLIENTS ? stage : stage + LATER_STAGES);
    const bool has_later_head = out->key_size >= LATER_HEAD_SIZE && get_u32(key) == LATER_PREFIX;
    if (stage == SCRUB_CLIENTS && has_later_head && is_later(key[LATER_HEAD_SIZE - 1])) {
        out->stage = (enum scrub_stage)key[LATER_HEAD_SIZE - 1];
        out->key_size -= LATER_HEAD_SIZE;
        key += LATER_HEAD_SIZE;
    }
    if (out->key_size > 0) {
        memcpy(out->key, key, out->key_size);
    }
}

void scrub_row_encode(const struct scrub_row *row, struct buf *b) {
    const struct chunks_scrub *i = &row->info;
    cbor_put_array(b, SCRUB_FIELDS);
    cbor_put_uint(b, SCRUB_FORMAT);
    cbor_put_uint(b, i->rate);
    cbor_put_uint(b, i->ended_ms);
    cbor_put_uint(b, row->last_began_ms);
    cbor_put_bool(b, i->running);
    cbor_put_bool(b, row->requested);
    put_position(b, &row->place);
    cbor_put_uint(b, i->rows);
    cbor_put_uint(b, i->chunks);
    cbor_put_uint(b, i->found);
    cbor_put_uint(b, i->last_rows);
    cbor_put_uint(b, i->last_chunks);
}

int scrub_row_decode(struct slice value, struct scrub_row *out) {
    struct chunks_scrub i = {0};
    struct scrub_position place = {0};
    struct cbor_reader r;
    cbor_reader_init(&r, value.bytes, value.size);
    cbor_expect_array(&r, SCRUB_FIELDS);
    bool known = cbor_get_uint(&r, UINT64_MAX) == SCRUB_FORMAT;
    i.rate = cbor_get_uint(&r, UINT64_MAX);
    i.ended_ms = cbor_get_uint(&r, UINT64_MAX);
    uint64_t began_ms = cbor_get_uint(&r, UINT64_MAX);
    i.running = cbor_get_bool(&r);
    bool requested = cbor_get_bool(&r);
    get_position(&r, &place);
    i.rows = cbor_get_uint(&r, UINT64_MAX);
    i.chunks = cbor_get_uint(&r, UINT64_MAX);
    i.found = cbor_get_uint(&r, UINT64_MAX);
    i.last_rows = cbor_get_uint(&r, UINT64_MAX);
    i.last_chunks = cbor_get_uint(&r, UINT64_MAX);
    if (cbor_finish(&r) || !known) {
        return ERR_CORRUPT;
    }
    *out = (struct scrub_row){.info = i, .last_began_ms = began_ms, .requested = requested, .place = place};
    return 0;
}
