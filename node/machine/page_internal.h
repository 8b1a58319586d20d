/* Writes a page: the CBOR array [status, more, count, rows...]. The head depends on the rows, so they are collected
 * first. The readers are declared in command.h. */
#ifndef SHOAL_MACHINE_PAGE_H
#define SHOAL_MACHINE_PAGE_H

#include "node/machine/rows/rows_internal.h"

#define PAGE_BYTES_MAX (256 * 1024)         /* No new row starts beyond this size. */
#define PAGE_OUTBOX_BYTES_MAX (1024 * 1024) /* Larger, because its rows hold whole chunk lists. */

struct page {
    struct buf rows;
    uint64_t count, count_max;
    size_t bytes_max;
    bool more;
};

void page_init(struct page *page, uint64_t count_max, size_t bytes_max);
void page_release(struct page *page);
/* Returns whether another row fits. If not, sets the page's `more` flag. */
bool page_has_space(struct page *page);
/* Returns whether the page has space only for a final row. */
bool page_is_nearly_full(const struct page *page);
/* Appends the whole page to `out`. Returns any error from encoding the rows. */
int page_finish(struct page *page, int status, struct buf *out);

/* Each of these adds a row. Call page_has_space first. */
void page_put_list(struct page *page, const struct list_entry *entry);
void page_put_entry(struct page *page, const struct list_entry *entry);
void page_put_ref(struct page *page, const struct digest *digest, const struct version *version,
                  const struct ref_value *value, uint8_t k);
/* `value` is the stored row; its name and chunks are copied in encoded form. */
void page_put_outbox(struct page *page, uint64_t position, const struct version *version, struct slice value,
                     uint64_t pinned_until_ms);
void page_put_settings(struct page *page, const struct root_value *root);
void page_put_member(struct page *page, struct slice value);
void page_put_number(struct page *page, uint64_t number);
void page_put_encoded(struct page *page, struct slice value); /* One CBOR item. */
void page_put_ticket(struct page *page, const uint8_t id[TICKET_ID_SIZE], struct slice value);
void page_put_old_version(struct page *page, const struct old_version_row *row); /* also for an upload or a tree */
void page_put_bucket(struct page *page, struct slice bucket, struct slice value);
void page_put_fs_bucket(struct page *page, struct slice bucket, struct slice value, bool has_snapshots);
void page_put_space(struct page *page, struct slice value);
void page_put_fence(struct page *page, const struct fence_entry *entry);
void page_put_feed_state(struct page *page, const struct feed_state *state);
void page_put_txn(struct page *page, const struct txn_row *row);
void page_put_lease(struct page *page, const struct lease_name *name, struct slice value);

/* listing.c: QUERY_LIST and QUERY_ENTRIES */
int machine_entries(struct txn *txn, const struct query *query, struct page *page);
int machine_list(struct txn *txn, const struct query *query, struct page *page);
void list_entry_set(struct list_entry *entry, const struct name_head *head);

/* pins.c: the stamp at which the last pin of a version expires, or 0. */
int machine_pinned_until(struct txn *txn, uint64_t position, const struct version *id, uint64_t *ret_stamp_ms);

/* fence.c: QUERY_FENCES */
int machine_fences(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page);

/* bucket.c: QUERY_BUCKET, QUERY_BUCKETS */
int machine_bucket(struct txn *txn, const struct query *query, struct page *page);
int machine_buckets(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page);

#endif
