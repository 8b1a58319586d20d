/* The decisions of `shoal reclaim` around fate_of: the class of a file, and the verdict on a source. The linker
 * replaces the three functions through which sift.c reads the swarm. */
#include <string.h>

#include "cli/backup/format/plain_file.h"
#include "cli/recovery/reclaim/run.h"
#include "tests/unit/test.h"

#define NAME "b/file"
#define STORED_MS 150

static const struct shoal_version source_id = {{1}};
static const struct shoal_digest content = {{2}};
/* The arc has lost its changes between the times 100 and 200. */
static const struct fate_loss tail = {.last = UINT64_MAX, .time_ms = 200, .is_whole = true, .kept_ms = 100};

/* A source with one file, and a swarm that has lost it. */
struct fixture {
    struct holdings holdings;
    bool has_old_copy, has_current_copy; /* the swarm */
    struct archive archive;
    struct old_state state;
    struct swarm_past past;
    struct digest_map seen;
    struct sift sift;
    uint64_t states;
};

int __wrap_holdings_read(struct holdings *h, struct catalog *catalog);
struct shoal_op *__wrap_shoal_kv_list(struct shoal *s, const char *space, const char *prefix, const void *options);
int __wrap_shoal_key_next(struct shoal_op *op, const struct shoal_key **ret_key);

int __wrap_holdings_read(struct holdings *h, struct catalog *catalog) {
    const struct fixture *f = (const struct fixture *)h;
    const struct digest any = holdings_fact(HOLDS_CONTENT, NAME, &content, DIGEST_SIZE);
    const struct digest current = holdings_fact(HOLDS_CURRENT, NAME, &content, DIGEST_SIZE);
    (void)catalog;
    *digest_map_at(&h->facts, &any) = f->has_old_copy || f->has_current_copy;
    *digest_map_at(&h->facts, &current) = f->has_current_copy;
    return CLI_DONE;
}

struct shoal_op *__wrap_shoal_kv_list(struct shoal *s, const char *space, const char *prefix, const void *options) {
    (void)s;
    (void)space;
    (void)prefix;
    (void)options;
    return NULL;
}

int __wrap_shoal_key_next(struct shoal_op *op, const struct shoal_key **ret_key) {
    (void)op;
    (void)ret_key;
    return SHOAL_ERR_NOT_FOUND;
}

static void set_file(struct fixture *f, bool is_readable) {
    const struct shoal_file file = {
        .modified_ms = STORED_MS, .version = source_id, .digest = content, .raw_size = !is_readable};
    catalog_set(&f->state.catalog, catalog_key("file", NAME, NULL), plain_file_encode(&file, NULL));
}

static int set_up(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    f->archive.fd = -1;
    f->state = (struct old_state){.archive = &f->archive, .records_losses = true};
    f->past.evidence = (struct fate_evidence){.losses = &tail, .loss_count = 1};
    catalog_init(&f->state.catalog, &f->archive);
    set_file(f, true);
    *state = f;
    return 0;
}

static int tear_down(void **state) {
    struct fixture *f = *state;
    sift_release(&f->sift);
    catalog_clear(&f->state.catalog);
    holdings_clear(&f->holdings);
    digest_map_clear(&f->seen);
    swarm_past_release(&f->past);
    free(f);
    return 0;
}

/* Sifts the source as the next state of one run. */
static void expect_class(struct fixture *f, enum item_class class) {
    if (f->states > 0) {
        sift_release(&f->sift);
    }
    f->sift = (struct sift){.state = &f->state,
                            .past = &f->past,
                            .holdings = &f->holdings,
                            .seen = &f->seen,
                            .number = ++f->states,
                            .least = FATE_LOST};
    assert_int_equal(sift_select(&f->sift), CLI_DONE);
    for (enum item_class other = 0; other < ITEM_CLASSES; other++) {
        assert_int_equal(f->sift.counts[other], other == class);
    }
}

TEST(a_file_that_may_be_lost_is_not_taken_for_a_removed_one, set_up, tear_down) {
    struct fixture *f = *state;
    f->past.evidence.loss_count = 0;
    expect_class(f, ITEM_UNDECIDED);
}

TEST(an_old_version_does_not_stand_for_a_lost_file, set_up, tear_down) {
    struct fixture *f = *state;
    f->has_old_copy = true;
    expect_class(f, ITEM_SELECTED);
}

TEST(a_current_copy_does, set_up, tear_down) {
    struct fixture *f = *state;
    f->has_current_copy = true;
    expect_class(f, ITEM_COPIED);
}

TEST(the_next_source_may_supply_an_unreadable_file, set_up, tear_down) {
    struct fixture *f = *state;
    set_file(f, false);
    expect_class(f, ITEM_UNREADABLE);
    set_file(f, true);
    expect_class(f, ITEM_SELECTED);
    expect_class(f, ITEM_SHARED);
}

TEST(a_file_counts_as_added_only_when_the_swarm_lists_it, set_up, tear_down) {
    struct fixture *f = *state;
    expect_class(f, ITEM_SELECTED);
    assert_int_equal(sift_verify(&f->sift), CLI_DONE);
    assert_int_equal(f->sift.counts[ITEM_SELECTED], 1);
    assert_int_equal(f->sift.receipts.size, 0);
    f->has_current_copy = true;
    assert_int_equal(sift_verify(&f->sift), CLI_DONE);
    assert_int_equal(f->sift.counts[ITEM_SELECTED], 0);
    assert_int_equal(f->sift.receipts.size, RECEIPT_SIZE);
}

TEST(a_receipt_proves_a_removal_only_until_the_next_loss, set_up, tear_down) {
    struct fixture *f = *state;
    const struct digest item = holdings_fact(HOLDS_VERSION, NAME, &source_id, sizeof(source_id));
    struct digest receipt;
    digest_of(item.bytes, RECEIPT_SIZE, &receipt);
    *digest_map_at(&f->past.receipts, &receipt) = RECEIPT_VALID;
    expect_class(f, ITEM_REMOVED);
    digest_map_clear(&f->seen);
    *digest_map_at(&f->past.receipts, &receipt) = RECEIPT_OUTDATED;
    expect_class(f, ITEM_UNDECIDED);
}

TEST(an_undecided_transaction_may_hold_a_name, set_up, tear_down) {
    struct fixture *f = *state;
    catalog_clear(&f->state.catalog);
    catalog_init(&f->state.catalog, &f->archive);
    f->state.snapshot.began_ms = STORED_MS;
    catalog_set(&f->state.catalog, catalog_key("intent", "0000000000000000", NULL), strdup("{}"));
    expect_class(f, ITEM_UNREADABLE);
}

/* A backup by release 0.8.0 has such records. */
TEST(the_status_record_of_a_sync_is_no_reason_to_keep_a_source, set_up, tear_down) {
    struct fixture *f = *state;
    f->has_current_copy = true;
    catalog_set(&f->state.catalog, catalog_key("space", "b/.shoal-sync", "machine"), strdup("{\"value\":\"00\"}"));
    expect_class(f, ITEM_COPIED);
}

#define VERDICT(rc, ...) reclaim_conclude(&(const struct reclaim_run){.args = &args, .states = 1, __VA_ARGS__}, rc)

TEST(a_source_can_be_erased_only_without_any_reason_to_keep_it) {
    const struct cli_args args = {.operand_count = 1};
    assert_int_equal(VERDICT(CLI_DONE, .counts[ITEM_REMOVED] = 1, .counts[ITEM_COPIED] = 1), CLI_DONE);
    assert_int_equal(VERDICT(CLI_DONE, .counts[ITEM_SELECTED] = 1), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .counts[ITEM_SELECTED] = 1, .options.yes = true), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .counts[ITEM_UNDECIDED] = 1), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .counts[ITEM_ASIDE] = 1), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .counts[ITEM_CHANGED] = 1), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .counts[ITEM_UNREADABLE] = 1), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .has_changes = true), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .has_left_out = true), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .has_damage = true), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .strays = 1), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .lost = 1), CLI_DEGRADED);
    assert_int_equal(VERDICT(CLI_DONE, .gap = "a node has not finished its check"), CLI_UNAVAILABLE);
    assert_int_equal(VERDICT(CLI_UNAVAILABLE, .lost = 0), CLI_UNAVAILABLE);
    assert_int_equal(VERDICT(CLI_FAILED, .lost = 0), CLI_FAILED);
}
