#include "cli/daemon/import_transfer.h"

#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

#define ESCAPED_SLASH "%2F"
#define SUFFIX_DIGEST_BYTES 8
#define ORIGINAL_NAME_KEY "imported-from"
#define NS_PER_MS 1000000
#define CONTENT_DIFFERS 1

_Static_assert(IMPORT_NAME_SIZE + sizeof(ORIGINAL_NAME_KEY) + 8 <= ATTRIBUTES_USER_MAX, "the old name fits");

/* The file commands take a name that ends in a slash for a folder, so that slash becomes "%2F". If the result is too
 * long or is the name of another old file, it is shortened as needed and gets a digest of the key as a suffix. */
static void map_name(const struct old_swarm *swarm, const struct old_name *from, struct old_name *out) {
    size_t stem = strlen(from->key) - 1;
    char suffix[HEX_SIZE(SUFFIX_DIGEST_BYTES)];
    struct digest digest;
    *out = *from;
    if (from->key[stem] != '/') {
        return;
    }
    if (stem + strlen(ESCAPED_SLASH) <= OLD_KEY_MAX) {
        memcpy(out->key + stem, ESCAPED_SLASH, sizeof(ESCAPED_SLASH));
        if (!old_swarm_has(swarm, out)) {
            return;
        }
    }
    digest_of(from->key, stem + 1, &digest);
    hex_encode(digest.bytes, SUFFIX_DIGEST_BYTES, suffix);
    while (stem + strlen(ESCAPED_SLASH "-") + strlen(suffix) > OLD_KEY_MAX || (from->key[stem] & 0xc0) == 0x80) {
        stem--; /* never cut within a UTF-8 sequence */
    }
    snprintf(out->key + stem, sizeof(out->key) - stem, "%s-%s", ESCAPED_SLASH, suffix);
}

static int fail(struct import_transfer *t, int status, const char *message) {
    snprintf(t->error, sizeof(t->error), "%s", message);
    return status;
}

/* Adds the connection's message to an error. */
static int node_result(struct import_transfer *t, int rc) {
    return rc < 0 ? fail(t, rc, t->local->error) : rc;
}

static int read_source(struct import_transfer *t, struct old_reader *reader, struct slice *ret_bytes) {
    int rc = old_reader_next(reader, ret_bytes);
    return rc ? fail(t, rc,
                     "a chunk is missing or corrupt in all given directories; add the directories of other nodes")
              : 0;
}

/* A request that was abandoned leaves the connection unusable. */
static int send_request(struct import_transfer *t, const struct client_message *request) {
    int rc = 0;
    if (!local_usable(t->local)) {
        local_close(t->local);
        rc = local_open(t->local, "import", t->options->dir, -1);
    }
    return node_result(t, rc ? rc : local_send(t->local, request));
}

/* ---- comparing --------------------------------------------------------------------------------------------------- */

/* `expected` holds the source bytes that were read but not yet compared. */
static int compare_block(struct import_transfer *t, struct old_reader *reader, struct slice *expected,
                         struct slice got) {
    while (got.size > 0) {
        int rc = expected->size == 0 ? read_source(t, reader, expected) : 0;
        size_t size = got.size < expected->size ? got.size : expected->size;
        if (rc != 0 || size == 0 || memcmp(got.bytes, expected->bytes, size) != 0) {
            return rc ? rc : CONTENT_DIFFERS;
        }
        got = (struct slice){got.bytes + size, got.size - size};
        *expected = (struct slice){expected->bytes + size, expected->size - size};
    }
    return 0;
}

static int compare_content(struct import_transfer *t, struct old_reader *reader) {
    struct slice expected = {0};
    struct client_message m;
    uint64_t received = 0;
    int rc;
    while ((rc = node_result(t, local_receive(t->local, &m, NULL))) == 0 && m.kind == CLIENT_DATA) {
        rc = compare_block(t, reader, &expected, (struct slice){m.u.data.bytes, m.u.data.size});
        if (rc != 0) {
            return rc;
        }
        received += m.u.data.size;
    }
    if (rc == 0 && m.kind != CLIENT_END) {
        rc = node_result(t, local_refused(t->local, &m));
    }
    return rc ? rc : received == t->file->size ? 0 : CONTENT_DIFFERS;
}

/* Reads the name from the new swarm. Returns 0 if it has the old file's bytes, CONTENT_DIFFERS, or an error. */
static int compare(struct import_transfer *t, uint8_t ret_version[OLD_VERSION_SIZE]) {
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(t->name), .length = CLIENT_SIZE_UNKNOWN}};
    struct client_message head;
    struct old_reader reader;
    int rc = send_request(t, &get);
    rc = rc < 0 ? rc : node_result(t, local_expect(t->local, CLIENT_HEAD, &head, NULL));
    if (rc != 0) {
        return rc;
    }
    memcpy(ret_version, head.u.head.version, OLD_VERSION_SIZE);
    if (head.u.head.size != t->file->size) {
        return CONTENT_DIFFERS;
    }
    old_reader_init(&reader, t->swarm, t->file);
    rc = compare_content(t, &reader);
    old_reader_release(&reader);
    return rc;
}

/* ---- storing ----------------------------------------------------------------------------------------------------- */

static int send_bytes(struct import_transfer *t, struct slice bytes) {
    int rc = 0;
    for (size_t at = 0; at < bytes.size && rc == 0; at += LOCAL_BLOCK) {
        size_t size = bytes.size - at < LOCAL_BLOCK ? bytes.size - at : LOCAL_BLOCK;
        const struct client_message data = {.kind = CLIENT_DATA, .u.data = {.bytes = bytes.bytes + at, .size = size}};
        rc = node_result(t, local_send(t->local, &data));
    }
    return rc;
}

/* Reads and verifies the whole old file, and sends it unless this is a dry run. Returns 0, LOCAL_ANSWERED or an error.
 */
static int copy_content(struct import_transfer *t) {
    struct old_reader reader;
    struct slice bytes;
    int rc;
    old_reader_init(&reader, t->swarm, t->file);
    do {
        rc = read_source(t, &reader, &bytes);
        rc = rc || t->options->dry_run ? rc : send_bytes(t, bytes);
        progress_add(t->progress, bytes.size);
    } while (rc == 0 && bytes.size > 0);
    old_reader_release(&reader);
    return rc;
}

static int put(struct import_transfer *t, const struct client_message *request) {
    struct client_message response;
    int rc = send_request(t, request);
    rc = rc ? rc : copy_content(t);
    rc = rc ? rc : node_result(t, local_send(t->local, &(const struct client_message){.kind = CLIENT_END}));
    return rc < 0 ? rc : node_result(t, local_expect(t->local, CLIENT_RESULT, &response, NULL));
}

/* The put is conditional on what the comparison found, so a concurrent write is never lost. `replaced` may be NULL. */
static int store(struct import_transfer *t, const uint8_t *replaced) {
    struct client_message request = {.kind = CLIENT_PUT,
                                     .u.put = {.name = client_text_of(t->name),
                                               .condition = replaced ? CLIENT_MATCH : CLIENT_ABSENT,
                                               .size = t->file->size,
                                               .attributes.changed_ns = t->file->modified_ms * NS_PER_MS}};
    uint8_t version[OLD_VERSION_SIZE];
    struct buf metadata;
    buf_init(&metadata, ATTRIBUTES_USER_MAX);
    if (replaced) {
        memcpy(request.u.put.match, replaced, sizeof(request.u.put.match));
    }
    if (strcmp(t->name, t->old_name) != 0) {
        cbor_put_array(&metadata, 2);
        cbor_put_text(&metadata, ORIGINAL_NAME_KEY, strlen(ORIGINAL_NAME_KEY));
        cbor_put_text(&metadata, t->old_name, strlen(t->old_name));
        CHECK(metadata.error == 0);
        request.u.put.attributes.user = metadata.bytes;
        request.u.put.attributes.user_size = metadata.size;
    }
    int rc = put(t, &request);
    buf_release(&metadata);
    rc = rc ? rc : compare(t, version);
    return rc != CONTENT_DIFFERS
               ? rc
               : fail(t, ERR_CORRUPT,
                      "the file read back differs from the file stored; check for other writers, and retry");
}

static enum import_result transfer(struct import_transfer *t) {
    uint8_t version[OLD_VERSION_SIZE];
    if (t->file->disputed) {
        t->status = fail(t, ERR_CORRUPT,
                         "its replicas differ, so one is corrupt; add the directory of another node, or import from "
                         "one directory alone to choose its copy");
        return IMPORT_FAILED;
    }
    int rc = t->local ? compare(t, version) : ERR_NOT_FOUND;
    bool exists = rc == CONTENT_DIFFERS;
    if (rc == 0) {
        return IMPORT_UNCHANGED;
    }
    if (exists && !t->options->overwrite) {
        (void)fail(t, 0, "the name exists with different content; rename that file, or replace it with --overwrite");
        return IMPORT_CONFLICT;
    }
    if (exists || rc == ERR_NOT_FOUND) {
        rc = t->options->dry_run ? copy_content(t) : store(t, exists ? version : NULL);
    }
    t->status = rc;
    return rc ? IMPORT_FAILED : exists ? IMPORT_REPLACED : IMPORT_STORED;
}

enum import_result import_transfer_run(struct import_transfer *t) {
    struct old_name mapped;
    CHECK(t->local || t->options->dry_run);
    map_name(t->swarm, &t->file->name, &mapped);
    snprintf(t->old_name, sizeof(t->old_name), "%s/%s", t->file->name.bucket, t->file->name.key);
    snprintf(t->name, sizeof(t->name), "%s/%s", mapped.bucket, mapped.key);
    return transfer(t);
}
