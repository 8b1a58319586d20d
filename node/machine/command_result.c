/* The codec of a command's result. It is hand-written because every replica runs it for every write, and a schema takes
 * about 70% more instructions. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/rows/rows_internal.h"

#define RESULT_FIELDS 6

void command_result_encode(const struct command_result *r, struct buf *out) {
    CHECK(err_known(r->status));
    cbor_put_array(out, RESULT_FIELDS + (r->flags != 0 ? 2u : r->response.size > 0));
    cbor_put_int(out, r->status);
    fields_put_version(out, &r->version);
    cbor_put_uint(out, r->modified_ms);
    cbor_put_uint(out, r->node);
    cbor_put_uint(out, r->epoch);
    cbor_put_bool(out, r->live);
    if (r->response.size > 0 || r->flags != 0) {
        cbor_put_bytes(out, r->response.bytes, r->response.size);
    }
    if (r->flags != 0) {
        cbor_put_uint(out, r->flags);
    }
}

int command_result_decode(const uint8_t *bytes, size_t size, struct command_result *out) {
    struct cbor_reader r;
    struct command_result result = {0};
    cbor_reader_init(&r, bytes, size);
    uint64_t fields = cbor_get_array(&r, RESULT_FIELDS + 2);
    cbor_require(&r, fields >= RESULT_FIELDS);
    result.status = field_get_status(&r);
    fields_get_version(&r, &result.version);
    result.modified_ms = cbor_get_uint(&r, UINT64_MAX);
    result.node = field_get_u32(&r);
    result.epoch = cbor_get_uint(&r, UINT64_MAX);
    result.live = cbor_get_bool(&r);
    if (fields > RESULT_FIELDS) {
        result.response.bytes = cbor_get_bytes(&r, MACHINE_ROW_MAX, &result.response.size);
        cbor_require(&r, result.response.size > 0 || fields > RESULT_FIELDS + 1);
    }
    if (fields > RESULT_FIELDS + 1) {
        result.flags = (uint8_t)cbor_get_uint(&r, SYSTEM_FLAGS);
        cbor_require(&r, result.flags != 0);
    }
    int rc = cbor_finish(&r);
    if (rc == 0) {
        *out = result;
    }
    return rc;
}
