/*
 * The families of commands, queries, results, rows and pages for the unit tests and the fuzzers; see wire_families.h.
 * Pages are decoded but not encoded again, because the state machine writes them row by row.
 */
#ifndef SHOAL_MACHINE_FAMILIES_H
#define SHOAL_MACHINE_FAMILIES_H

#include "node/machine/machine.h"
#include "tests/unit/wire/wire_families.h"

static inline struct chunk_ref *family_space(void) {
    struct chunk_ref *space = calloc(COMMAND_CHUNKS_MAX, sizeof(*space));
    CHECK(space);
    return space;
}

/* In a join request, the fields that the state machine assigns are decoded but not kept. */
static inline bool command_keeps_all(const struct command *c) {
    return c->kind != COMMAND_MEMBER_JOIN ||
           (c->u.join.row.node == 0 && c->u.join.row.state == MEMBER_JOINING && c->u.join.row.changed == 0);
}

static inline int command_pass(const uint8_t *bytes, size_t size) {
    struct chunk_ref *space = family_space();
    struct command c;
    int rc = command_decode(bytes, size, space, &c);
    CHECK(rc == 0 || rc == ERR_PROTOCOL);
    if (rc == 0 && command_keeps_all(&c)) {
        struct buf again;
        buf_init(&again, FAMILY_BUF_MAX);
        command_encode(&c, &again);
        family_same(&again, 0, bytes, size);
    }
    free(space);
    return rc;
}

static inline int name_row_pass(const uint8_t *bytes, size_t size) {
    struct chunk_ref *space = family_space();
    struct name_row row;
    int rc = name_row_decode(bytes, size, space, &row);
    if (rc == 0) {
        struct buf again;
        CHECK(row.key_size <= NAME_KEY_MAX);
        CHECK(row.chunk_count <= COMMAND_CHUNKS_MAX);
        buf_init(&again, FAMILY_BUF_MAX);
        name_row_encode(&row, &again);
        family_same(&again, 0, bytes, size);
    }
    free(space);
    return rc;
}

FAMILY_BODY(query, struct query)
FAMILY_BODY(command_result, struct command_result)

static inline int name_response_pass(const uint8_t *bytes, size_t size) {
    struct chunk_ref *space = family_space();
    struct name_row row;
    int rc = machine_name_response(bytes, size, space, &row);
    if (rc == 0) {
        CHECK(row.key_size <= NAME_KEY_MAX);
        CHECK(row.chunk_count <= COMMAND_CHUNKS_MAX);
        family_touch(row.bytes, row.is_inline ? row.size : 0);
    }
    free(space);
    return rc;
}

static inline int list_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct list_entry entry;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_list_next(&page, &entry);
        CHECK(rc || entry.key_size <= NAME_KEY_MAX);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int entries_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct list_entry entry;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0 && (rc = page_entry_next(&page, &entry)) == 0) {
        CHECK(entry.key_size <= NAME_KEY_MAX);
        family_touch(entry.attributes.system.summary, entry.attributes.system.summary_size);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int refs_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct ref_row row;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_ref_next(&page, &row);
        CHECK(rc || row.name.key_size <= NAME_KEY_MAX);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int outbox_page_pass(const uint8_t *bytes, size_t size) {
    struct chunk_ref *space = family_space();
    struct page_reader page;
    struct outbox_row row;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_outbox_next(&page, space, &row);
        CHECK(rc || row.chunk_count <= COMMAND_CHUNKS_MAX);
    }
    free(space);
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int tickets_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct ticket_row row;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_ticket_next(&page, &row);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int clients_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct access_record record;
    uint64_t revision;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    rc = rc ? rc : page_number_next(&page, &revision);
    while (rc == 0) {
        rc = page_access_next(&page, &record);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int root_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct swarm_settings settings;
    struct member row;
    uint64_t epoch = 0;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    rc = rc ? rc : page_root_settings(&page, &settings, &epoch);
    while (rc == 0) {
        rc = page_member_next(&page, &row);
        CHECK(rc || row.state <= MEMBER_GONE);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int old_versions_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct old_version_row row;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_old_version_next(&page, &row);
        CHECK(rc || row.name.key_size <= NAME_KEY_MAX);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int buckets_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct bucket_row row;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_bucket_next(&page, &row);
        CHECK(rc || (row.bucket_size <= NAME_BUCKET_MAX && row.partition < NAME_PARTITIONS));
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int spaces_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct space_entry row;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_space_next(&page, &row);
        CHECK(rc || row.name_size <= SPACE_NAME_MAX);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int leases_page_pass(const uint8_t *bytes, size_t size) {
    struct page_reader page;
    struct lease_entry row;
    int rc = page_open(bytes, size, &page);
    bool open = rc == 0;
    while (rc == 0) {
        rc = page_lease_next(&page, &row);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static inline int space_response_pass(const uint8_t *bytes, size_t size) {
    struct space_response response;
    struct rows_reader rows;
    struct space_row row;
    int rc = space_response_decode((struct space_bytes){bytes, size}, &response, &rows);
    bool open = rc == 0;
    while (rc == 0 && (rc = rows_next(&rows, &row)) == 0) {
        family_touch(row.key.bytes, row.key.size);
        family_touch(row.value.bytes, row.value.size);
    }
    return open && rc == ERR_NOT_FOUND ? 0 : rc;
}

static const struct wire_family machine_families[] = {
    {"command", command_pass},
    {"query", query_pass},
    {"result", command_result_pass},
    {"name-row", name_row_pass},
    {"name-answer", name_response_pass},
    {"list-page", list_page_pass},
    {"refs-page", refs_page_pass},
    {"outbox-page", outbox_page_pass},
    {"root-page", root_page_pass},
    {"tickets-page", tickets_page_pass},
    {"past-page", old_versions_page_pass},
    {"buckets-page", buckets_page_pass},
    {"spaces-page", spaces_page_pass},
    {"leases-page", leases_page_pass},
    {"space-answer", space_response_pass},
    {"clients-page", clients_page_pass},
    {"entries-page", entries_page_pass},
};

#endif
