/* Compares local files with objects that have server-side encryption. Their digests are those of the ciphertext, so
 * they are compared by their ETags, which needs no key. That of SSE-C equals no content. */
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>

#include "cli/bucket/keys.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/disk/safe_path.h"
#include "cli/tree/list/scan.h"
#include "node/base/s3_parts.h"
#include "node/base/s3_record.h"
#include "node/system/system.h"

#define PROBE_MS 1000   /* A listing needs all arcs of the bucket, and a put only one. */
#define SETTING_MS 5000 /* This lookup needs only the arc of the folder's own name. */

struct sse_comparison {
    int root;
    const struct tree_entries *stored;
};

static bool add_content(int root, const struct tree_entry *entry, uint8_t block[UPLOAD_BLOCK],
                        struct s3_etag_check *check) {
    ssize_t size = -1;
    if (S_ISLNK(entry->metadata.mode)) {
        size = safe_read_link(root, entry->path, (char *)block, PATH_MAX);
        s3_etag_check_add(check, block, size > 0 ? (size_t)size : 0);
        return size >= 0;
    }
    const int fd = safe_open(root, entry->path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return false;
    }

    while (!check->is_broken) {
        size = sys_read_all(fd, block, UPLOAD_BLOCK);
        if (size <= 0) {
            break;
        }
        s3_etag_check_add(check, block, (size_t)size);
    }
    sys_close(fd);
    return size == 0;
}

static bool has_etag(int root, const struct tree_entry *entry, uint8_t block[UPLOAD_BLOCK],
                     const struct shoal_system *system) {
    struct s3_etag_check check;
    struct sse_object object;
    if (!sse_object_decode((struct s3_record_bytes){system->summary, system->summary_size},
                           (struct s3_record_bytes){system->details, system->details_size}, &object)) {
        return false;
    }

    const bool is_read = s3_etag_check_init(&check, object.layout) == 0 && add_content(root, entry, block, &check);
    const bool matches = is_read && s3_etag_check_matches(&check, object.md5);
    s3_etag_check_release(&check);
    return matches;
}

/* Gives the local entry the stored digest if its content matches the ETag, so that the plan sees it as unchanged. This
 * takes a stat, because the ETag depends on the sizes of the parts, which a listing lacks. */
static int compare_entry(void *ctx, struct pool_worker *worker, void *job) {
    const struct sse_comparison *c = ctx;
    struct tree_entry *entry = job;
    const struct tree_entry *other = entries_find(c->stored, entry->path, false);
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(worker->shoal, other->name, &other->version);
    const int rc = shoal_file_info(op, &file);

    if (rc == 0 && !file->has_customer_key && has_etag(c->root, entry, worker->block, &file->system)) {
        entry->has_digest = true;
        entry->digest = other->digest;
    }
    return cli_end_lookup(op, rc);
}

int sse_compare(struct transfer *t, int root, struct tree_entries *local, const struct tree_entries *stored) {
    struct tree_options *options = t->options;
    struct sse_comparison c = {.root = root, .stored = stored};
    transfer_start_pool(t, compare_entry, &c);
    for (size_t i = 0; i < stored->count; i++) {
        const struct tree_entry *other = stored->all[i];
        const bool is_paired = other->listed.has_sse && entries_find(stored, other->path, false) == other;

        if (!is_paired) {
            continue;
        }

        struct tree_entry *entry = entries_find(local, other->path, false);
        if (scan_compares_content(entry, other, t->filter, &options->plan) && !pool_submit(&t->pool, entry)) {
            break;
        }
    }

    return pool_finish(&t->pool);
}

static bool is_empty(struct shoal *shoal, const char *folder) {
    const struct shoal_file *file;
    struct shoal_op *op = shoal_list(shoal, folder, SHOAL_OPTIONS(shoal_list_options, .page_size = 1));
    const int rc = shoal_file_next(shoal_op_set_timeout(op, PROBE_MS), &file);
    shoal_op_free(op);
    return rc == SHOAL_DONE;
}

bool sse_may_be_replaced(struct transfer *t) {
    const struct cli_args *swarm = t->target_side.tree->swarm;
    const struct tree_entries *stored = &t->destination;
    if (!t->options->plan.skip_unchanged) {
        return swarm && !bucket_keys_may_have(t->to) && !is_empty(t->target_side.shoal, t->to);
    }
    for (size_t i = 0; i < stored->count; i++) {
        if (stored->all[i]->listed.has_sse) {
            return true;
        }
    }
    return false;
}

static bool may_send_plain_text(const struct transfer *t, bool node_copies) {
    if (node_copies ? folder_is_one_bucket(t) : shoal_has_master_keys(t->target_side.shoal)) {
        return false;
    }
    const struct cli_args *swarm = t->target_side.tree->swarm;
    return swarm && !swarm->ciphertext && !bucket_keys_may_have(t->to);
}

static void send_lookup(struct transfer *t) {
    if (!t->sse_lookup) {
        t->sse_lookup = shoal_bucket_key_id(t->target_side.shoal, t->to);
    }
}

void sse_request_setting(struct transfer *t) {
    if (!t->source_side.tree->swarm && may_send_plain_text(t, false)) {
        send_lookup(t);
    }
}

bool sse_refuses_plain_text(struct transfer *t, bool node_copies) {
    int sse = SHOAL_SSE_OFF;
    if (!may_send_plain_text(t, node_copies)) {
        return false;
    }
    send_lookup(t);
    const int rc = shoal_bucket_sse_result(shoal_op_set_timeout(t->sse_lookup, SETTING_MS), &sse);
    shoal_op_free(t->sse_lookup);
    t->sse_lookup = NULL;
    return rc == 0 && sse != SHOAL_SSE_OFF;
}

int sse_check_readable(const struct transfer *t) {
    const struct tree_side *source = &t->source_side;
    const struct tree_entry *example = NULL;
    if (!source->tree->swarm || shoal_has_master_keys(source->shoal)) {
        return CLI_DONE;
    }
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct plan_action *action = &t->plan.actions[i];
        if (action->kind != ACTION_TRANSFER) {
            continue;
        }
        if (!action->entry->listed.has_sse) {
            return CLI_DONE;
        }
        example = action->entry;
    }
    if (!example) {
        return CLI_DONE;
    }
    const struct shoal_file *file;
    struct shoal_op *op =
        shoal_get(source->shoal, example->name, SHOAL_OPTIONS(shoal_get_options, .version = example->version));
    const int rc = shoal_file_info(op, &file);
    const int exit_code = cli_report(op, rc == SHOAL_ERR_DENIED ? rc : 0);
    shoal_op_free(op);
    return exit_code;
}
