/* Validates the rows of a snapshot from a peer. Each must decode, and be stored under the key that its content
 * implies. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/files/feed_internal.h"
#include "node/machine/files/marks_internal.h"
#include "node/machine/fs/layout_internal.h"
#include "dht/ring.h"
#include "node/wire/name.h"
#include "node/machine/root/root_clients_internal.h"
#include "node/machine/spaces/space_internal.h"
#include "node/machine/txns/txns_internal.h"
#include "node/machine/files/upload_internal.h"
#include "node/wire/peer.h"
#include "node/machine/jumps.h"
#include "node/machine/losses.h"

#define POSITION_SIZE 8
#define CLIENT_ID_SIZE 8
#define SEQ_SIZE 8
#define NODE_SIZE 4

/* Reads the bucket that follows the position in a row key. */
static int bucket_of(struct slice key, struct name *out) {
    if (key.size <= POSITION_SIZE) {
        return ERR_PROTOCOL;
    }
    const size_t size = key.bytes[POSITION_SIZE];
    if (size > NAME_BUCKET_MAX || key.size < POSITION_SIZE + 1 + size) {
        return ERR_PROTOCOL;
    }
    if (name_set_bucket(out, (const char *)key.bytes + POSITION_SIZE + 1, size) != 0) {
        return ERR_PROTOCOL;
    }
    return 0;
}

/* Checks a row of NAMES or PAST. */
static int check_name(enum txn_table table, struct slice key, struct slice value, struct chunk_ref *space) {
    struct name_row row;
    struct name name = {0};
    struct row_key expected;
    if (name_row_decode(value.bytes, value.size, space, &row) != 0) {
        return ERR_PROTOCOL;
    }
    if (row.is_history && (table != TABLE_OLD_VERSIONS || old_version_key_is_retained(key))) {
        return ERR_PROTOCOL;
    }
    if (table == TABLE_NAMES && row_key_region(key) != REGION_FILES) {
        if (row.attributes.system.flags != 0) {
            return ERR_PROTOCOL;
        }
        return upload_name_of(key, value, &name);
    }

    TRY(bucket_of(key, &name));
    if (name_set_key(&name, row.key, row.key_size) != 0) {
        return ERR_PROTOCOL;
    }

    bool retained = table == TABLE_OLD_VERSIONS && old_version_key_is_retained(key);
    const bool may_be_marker = retained && row.is_inline && row.size == 0;
    if ((row.attributes.system.flags & SYSTEM_MARKER) && !may_be_marker) {
        return ERR_PROTOCOL;
    }

    if (table == TABLE_OLD_VERSIONS) {
        if (key.size <= OLD_VERSIONS_TAIL) {
            return ERR_PROTOCOL;
        }
        if (retained && old_version_key_ended(key) > OLD_VERSIONS_ENDED_MAX / 2) {
            return ERR_PROTOCOL;
        }
        row_key_old_version(&name, old_version_key_ended(key) | (retained ? OLD_VERSIONS_RETAINED : 0), &row.version,
                            &expected);
    } else {
        row_key_name(&name, &expected);
    }
    if (!slice_equal(key, row_key_slice(&expected))) {
        return ERR_PROTOCOL;
    }
    return 0;
}

static int check_bucket(struct slice key, struct slice value) {
    struct bucket_value bucket;
    struct name name = {0};
    struct row_key expected;
    if (bucket_value_decode(value, &bucket) != 0) {
        return ERR_PROTOCOL;
    }
    if (bucket_of(key, &name) != 0) {
        return ERR_PROTOCOL;
    }
    row_key_bucket(name.bucket, name.bucket_size, bucket.partition, &expected);
    if (!slice_equal(key, row_key_slice(&expected))) {
        return ERR_PROTOCOL;
    }
    return 0;
}

static int check_outbox(struct slice key, struct slice value, struct chunk_ref *space) {
    struct name name;
    uint32_t count = 0;
    if (key.size != POSITION_SIZE + VERSION_SIZE) {
        return ERR_PROTOCOL;
    }
    TRY(outbox_value_decode(value, space, &name, &count));
    if (name_position(&name) != get_u64(key.bytes)) {
        return ERR_PROTOCOL;
    }
    return 0;
}

static int check_version(struct slice key, struct slice value) {
    struct version_value version;
    struct retained_value retained;
    if (key.size == RETAINED_KEY_SIZE && memcmp(key.bytes + POSITION_SIZE, VERSION_NULL.bytes, VERSION_SIZE) == 0) {
        return schema_decode(&retained_value_schema, value.bytes, value.size, &retained);
    }
    bool is_pin = key.size == POSITION_SIZE + VERSION_SIZE + PIN_READER_SIZE;
    if (!is_pin && key.size != POSITION_SIZE + VERSION_SIZE) {
        return ERR_PROTOCOL;
    }
    return version_value_decode(value, &version);
}

/* Checks a client's row or one of its results. The key's length after `head` distinguishes them. */
static int check_client(struct slice key, size_t head, struct slice value) {
    struct client_value client;
    struct command_result response;
    if (key.size == head + CLIENT_ID_SIZE) {
        return client_value_decode(value, &client);
    }
    if (key.size != head + CLIENT_ID_SIZE + SEQ_SIZE) {
        return ERR_PROTOCOL;
    }
    return command_result_decode(value.bytes, value.size, &response);
}

static int check_member(struct slice key, struct slice value) {
    struct member row;
    if (key.size != 1 + NODE_SIZE) {
        return ERR_PROTOCOL;
    }
    TRY(member_row_decode(value.bytes, value.size, &row));
    if (row.node == 0 || row.node != get_u32(key.bytes + 1)) {
        return ERR_PROTOCOL;
    }
    return 0;
}

static int check_root(struct slice key, struct slice value) {
    struct root_value root;
    struct ticket_value ticket;
    struct access_record record;
    uint64_t stamp_ms = 0;
    CHECK(key.size > 0);

    switch (key.bytes[0]) {
    case ROOT_CLIENT:
        return check_client(key, 1, value);
    case ROOT_MEMBER:
        return check_member(key, value);
    case ROOT_SETTINGS:
        if (key.size != 1) {
            return ERR_PROTOCOL;
        }
        return root_value_decode(value, &root);
    case ROOT_JOINED:
        if (key.size != 1 + NODE_SIZE) {
            return ERR_PROTOCOL;
        }
        return stamp_value_decode(value, &stamp_ms);
    case ROOT_ACCESS:
        return access_row_decode(key, value, &record);
    case ROOT_REVOCATION:
        if (key.size != 1) {
            return ERR_PROTOCOL;
        }
        return stamp_value_decode(value, &stamp_ms);
    case ROOT_TICKET:
        if (key.size != 1 + TICKET_ID_SIZE) {
            return ERR_PROTOCOL;
        }
        return ticket_value_decode(value, &ticket);
    default:
        return ERR_PROTOCOL;
    }
}

static int check_arc_row(const struct machine_arc *arc, enum txn_table table, struct slice key, struct slice value,
                         struct chunk_ref *space) {
    struct ref_value ref;
    struct clock_jumps jumps;
    uint64_t era;
    if (key.size < POSITION_SIZE || !machine_arc_holds(arc, get_u64(key.bytes))) {
        return ERR_PROTOCOL;
    }

    switch (table) {
    case TABLE_NAMES:
    case TABLE_OLD_VERSIONS:
        return check_name(table, key, value, space);
    case TABLE_BUCKETS:
        if (feed_is_key(key)) {
            return feed_row_check(arc, key, value);
        }
        return check_bucket(key, value);
    case TABLE_SPACES:
        if (key.size == POSITION_SIZE && get_u64(key.bytes) == arc->first) {
            return space_era_decode(value, &era);
        }
        return space_row_check(key, value);
    case TABLE_FENCES:
        return fence_row_check(value);
    case TABLE_FS_IN_HARD:
        return fs_row_check(key, value);
    case TABLE_TXNS:
        return txn_row_check(key, value);
    case TABLE_LEASES:
        return lease_row_check(key, value);
    case TABLE_REFS:
        if (key.size != DIGEST_SIZE + VERSION_SIZE) {
            return ERR_PROTOCOL;
        }
        return ref_value_decode(value, &ref);
    case TABLE_OUTBOX:
        return check_outbox(key, value, space);
    case TABLE_ABORTED:
        if (mark_is_key(key)) {
            return mark_row_check(arc, key, value);
        }
        return check_version(key, value);
    case TABLE_CLIENTS:
        if (get_u64(key.bytes) == arc->last) {
            return losses_check_row(key, value);
        }
        if (get_u64(key.bytes) != arc->first) {
            return ERR_PROTOCOL;
        }
        if (key.size == POSITION_SIZE) {
            return machine_jumps_decode(value, &jumps);
        }
        return check_client(key, POSITION_SIZE, value);
    default:
        return ERR_PROTOCOL;
    }
}

int machine_row_check(const struct machine_arc *arc, enum txn_table table, struct slice key, struct slice value,
                      struct chunk_ref *space) {
    CHECK(space);
    if (key.size == 0 || key.size > TXN_KEY_MAX || value.size > MACHINE_ROW_MAX) {
        return ERR_PROTOCOL;
    }
    if (arc->root) {
        if (table != TABLE_ROOT) {
            return ERR_PROTOCOL;
        }
        return check_root(key, value);
    }
    return check_arc_row(arc, table, key, value, space);
}
