/* The order in which a scrub reads the chunks of real files. */
#include <stdio.h>

#include "crypto/errors.h"
#include "node/chunks/scrub_internal.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define CHUNK_BYTES 70000
#define PER_FILE 16
#define CHUNKS (3 * PER_FILE)
#define MANY_CHUNKS 40000 /* More than a window. */

static struct digest name_of(uint32_t number) {
    struct digest digest = {{0}};
    put_u32(digest.bytes, (number + 1) * 2654435761u);
    put_u32(digest.bytes + sizeof(number), number);
    return digest;
}

static void put_chunks(struct store *store, uint32_t first, uint32_t count, size_t size) {
    static const uint8_t bytes[CHUNK_BYTES];
    struct txn *t = begin(store, true);
    for (uint32_t number = first; number < first + count; number++) {
        const struct digest name = name_of(number);
        assert_int_equal(chunk_replace(t, &name, CHUNK_WHOLE, bytes, size), 0);
    }
    assert_int_equal(store_commit(t), 0);
}

/* Writes the numbers of all chunks in the order of a pass, which loses its memory after every `stride` of them. */
static uint32_t run_pass(struct store *store, uint32_t stride, uint32_t *out, uint32_t capacity) {
    struct scrub_position position = {.stage = SCRUB_CHUNKS};
    struct scrub_order order = {0};
    struct txn *t = begin(store, false);
    uint32_t count = 0;
    for (bool more = true; more; scrub_order_position(&order, &position)) {
        scrub_order_resume(&order, &position);
        if (!order.is_listed) {
            assert_int_equal(scrub_order_list(&order, t, SCRUB_ROWS, 0), 0);
        } else if (!scrub_order_peek(&order)) {
            more = scrub_order_next_window(&order);
        } else {
            assert_true(count < capacity);
            out[count++] = get_u32(scrub_order_peek(&order)->bytes + sizeof(uint32_t));
            scrub_order_advance(&order);
            if (count % stride == 0) {
                scrub_order_release(&order);
            }
        }
    }
    scrub_order_release(&order);
    store_abort(t);
    return count;
}

static struct store *open_filled(char directory[SCRATCH_SIZE]) {
    struct store_report report = {0};
    struct store *store;
    scratch_make(directory);
    const struct store_options options = {.path = directory,
                                          .map_size = 256u << 20,
                                          .bulk = true,
                                          .file_limit = INT64_MAX,
                                          .file_bytes = PER_FILE * CHUNK_BYTES,
                                          .idle_files_max = 0};
    assert_int_equal(store_open_span(&options, &report, &store), 0);
    store_span_allow(store, SPAN_INDEXED);
    for (uint32_t first = 0; first < CHUNKS; first += PER_FILE) {
        put_chunks(store, first, PER_FILE, CHUNK_BYTES);
    }
    return store;
}

static bool lacks_rows(struct store *store, uint32_t file) {
    struct scrub_order order = {0};
    struct scrub_position position = {.stage = SCRUB_CHUNKS};
    struct txn *t = begin(store, false);
    scrub_order_resume(&order, &position);
    order.cursor.file = file;
    assert_int_equal(scrub_order_list(&order, t, SCRUB_ROWS, 0), 0);
    const bool lacks = scrub_order_lacks_rows(&order, t);
    scrub_order_release(&order);
    store_abort(t);
    return lacks;
}

/* The file is closed, but the store remembers how many rows it has. */
TEST(a_file_that_is_lost_after_its_audit_lacks_rows) {
    char directory[SCRATCH_SIZE], path[2 * SCRATCH_SIZE];
    struct store *store = open_filled(directory);
    (void)state;
    while (store_span_maintain(store, PER_FILE * CHUNK_BYTES) > 0) {
    }
    for (uint32_t file = 1; file < CHUNKS / PER_FILE; file++) {
        assert_false(lacks_rows(store, file));
    }
    (void)snprintf(path, sizeof(path), "%s/1/data.mdb", directory);
    assert_int_equal(remove(path), 0);
    assert_true(lacks_rows(store, 1));
    store_close(store);
    scratch_remove(directory);
}

TEST(the_newest_file_is_first_and_each_is_read_as_it_was_written) {
    char directory[SCRATCH_SIZE];
    struct store *store = open_filled(directory);
    uint32_t numbers[CHUNKS];
    (void)state;
    assert_int_equal(run_pass(store, 5, numbers, CHUNKS), CHUNKS);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        assert_int_equal(numbers[i], CHUNKS - PER_FILE * (i / PER_FILE + 1) + i % PER_FILE);
    }
    store_close(store);
    scratch_remove(directory);
}

TEST(a_file_with_several_windows_gives_each_chunk_once) {
    uint32_t *numbers = calloc(MANY_CHUNKS, sizeof(*numbers));
    bool *is_seen = calloc(MANY_CHUNKS, sizeof(*is_seen));
    struct store *store;
    (void)state;
    assert_true(numbers && is_seen);
    assert_int_equal(store_open_mem(&store), 0);
    put_chunks(store, 0, MANY_CHUNKS, 1);
    assert_int_equal(run_pass(store, MANY_CHUNKS / 3, numbers, MANY_CHUNKS), MANY_CHUNKS);
    for (uint32_t i = 0; i < MANY_CHUNKS; i++) {
        assert_false(is_seen[numbers[i]]);
        is_seen[numbers[i]] = true;
    }
    store_close(store);
    free(numbers);
    free(is_seen);
}
