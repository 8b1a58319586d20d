/* The steps that change the folder. cli/tree sends the files, on the condition that their listed versions are current.
 */
#include <fcntl.h>
#include <stdio.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/status/sync_summary.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/list/remote_index.h"
#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "crypto/s3_master_keys.h"
#include "node/base/container.h"
#include "node/system/libc.h"

#define RECORD_NAME_SIZE (2 * PATH_MAX)
#define RIGHTS_TIMEOUT_MS 2000

/* ---- puts -------------------------------------------------------------------------------------------------------- */

static bool is_still_as_listed(const struct two_way_pass *pass, const struct merge_item *item, int fd) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL];
    struct stat st;
    if (local->is_directory) {
        return true;
    }
    const int rc = fd >= 0 ? fstat(fd, &st) : fstatat(pass->sync->root, local->path, &st, AT_SYMLINK_NOFOLLOW);
    return rc == 0 && read_is_as_listed(pass, item, &st);
}

/* Only the content that the intent names may be stored. The upload itself fails if the open file changes. */
static int open_as_listed(struct tree_file *file) {
    const struct two_way_pass *pass = CONTAINER(file->side->transfer, struct two_way_pass, up);
    const struct merge_item *item = file->job;
    file->entry->run.is_stale = !pass_has_own_base(pass) || !is_still_as_listed(pass, item, -1);
    if (file->entry->run.is_stale) {
        return CLI_FAILED;
    }
    const int exit_code = tree_file_open(file);
    file->entry->run.is_stale = !is_still_as_listed(pass, item, file->upload.fd);
    file->upload.expects_race = true;
    file->upload.digest = &item->entry[SIDE_LOCAL]->digest;
    if (item->mode != MODE_UNKNOWN) {
        file->attributes.mode = (file->attributes.mode & ~(uint32_t)ALLPERMS) | item->mode;
    }
    return file->entry->run.is_stale ? CLI_FAILED : exit_code;
}

static int put_item(struct two_way_pass *pass, struct pool_worker *worker, struct merge_item *item) {
    struct tree_entry *local = item->entry[SIDE_LOCAL];
    const int exit_code = folder_store_local(pass->storing, worker, local, item);
    if (local->run.is_stale || local->state == ENTRY_VANISHED) {
        item->state = ITEM_STALE;
    } else if (exit_code != CLI_DONE) {
        item->state = ITEM_FAILED;
        item->cause = "it is not stored";
    } else {
        item->stamp[SIDE_STORED] = stamp_of_stored(local->run.written);
        item->state = ITEM_APPLIED;
    }
    if (!local->is_directory) {
        local->run.is_transferred = item->state == ITEM_APPLIED;
        progress_finish(&pass->up.progress, (struct progress_amount){1, local->size});
    }
    return exit_code;
}

static bool is_put(struct merge_item *item) {
    return merge_is_due(item, false) && item->step == STEP_PUT;
}

static bool puts_directory(struct merge_item *item) {
    return is_put(item) && item_entry(item)->is_directory;
}

static bool is_new_directory(const struct merge_item *item) {
    return item->state == ITEM_OPEN && item->step == STEP_PUT && !item->entry[SIDE_STORED];
}

/* A folder is no plain text, so it would be stored without its files. Its failure keeps those back. */
static void refuse_folders_without_keys(struct two_way_pass *pass) {
    bool is_known = false;
    EACH_ITEM(item, pass) {
        const bool has_content = item->entry[SIDE_LOCAL] && item->entry[SIDE_LOCAL]->size > 0;
        const bool is_due = item->state == ITEM_NEW || item->state == ITEM_OPEN;
        if (!has_content || !is_due || !is_new_directory(item->parent)) {
            continue;
        }
        if (!is_known && !sse_refuses_plain_text(&pass->up, false)) {
            return;
        }
        is_known = true;
        for (struct merge_item *above = item->parent; is_new_directory(above); above = above->parent) {
            above->state = ITEM_FAILED;
            above->cause = "the bucket refuses plain text; set " S3_KEYS_FILE_VARIABLE " to the gateways' key file";
        }
    }
}

int store_put(struct two_way_pass *pass) {
    bool has_puts = false, has_large_file = false;
    refuse_folders_without_keys(pass);
    EACH_ITEM(item, pass) {
        if (is_put(item)) {
            has_puts = true;
            has_large_file |= item_entry(item)->size >= REUSE_SIZE_MIN;
        }
    }
    if (!has_puts) {
        return CLI_DONE;
    }
    pass->storing = folder_storing_new(&pass->up, open_as_listed, has_large_file);
    int exit_code = pass_run_workers(pass, puts_directory, put_item);
    if (exit_code == CLI_DONE) {
        exit_code = pass_run_workers(pass, is_put, put_item);
    }
    folder_storing_free(pass->storing);
    return exit_code;
}

/* ---- removals ---------------------------------------------------------------------------------------------------- */

static int remove_listed_version(struct two_way_pass *pass, struct shoal *shoal, struct merge_item *item) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    int rc = 0;
    if (!stored->is_implied) {
        rc = shoal_finish(
            shoal_remove(shoal, stored->name, SHOAL_OPTIONS(shoal_change_options, .if_version = stored->version)));
    }
    if (rc == 0 || rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_PRECONDITION) {
        item->state = rc == SHOAL_ERR_PRECONDITION ? ITEM_STALE : ITEM_APPLIED;
        return CLI_DONE;
    }
    item->state = ITEM_FAILED;
    progress_clear(&pass->up.progress);
    return cli_report_last(rc);
}

static bool removes_file(struct merge_item *item) {
    return merge_is_due(item, true) && item->step == STEP_REMOVE && !item_entry(item)->is_directory;
}

/* A removal that has failed may still have had its effect. */
static int remove_file(struct two_way_pass *pass, struct pool_worker *worker, struct merge_item *item) {
    char name[REMOTE_NAME_SIZE];
    const int exit_code = remove_listed_version(pass, worker->shoal, item);
    if (item->survivor && remote_name(pass->up.to, item->survivor, name)) {
        item->lacks_survivor = shoal_finish(shoal_stat(worker->shoal, name, NULL)) != 0;
    }
    return exit_code;
}

/* A directory goes after its content, and only if all of that has gone. */
int store_remove(struct two_way_pass *pass) {
    TRY(pass_run_workers(pass, removes_file, remove_file));
    for (struct merge_item *item = pass->merge.items + pass->merge.count - 1; item > pass->merge.items; item--) {
        if (item->step == STEP_REMOVE && item->state == ITEM_OPEN && item->awaits) {
            item->step = STEP_WAIT;
        } else if (item->step == STEP_REMOVE && item->state == ITEM_OPEN) {
            (void)remove_listed_version(pass, pass->up.target_side.shoal, item);
        }
        item->parent->awaits |= item->state != ITEM_APPLIED && item->state != ITEM_DONE;
    }
    return CLI_DONE;
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

static const char *name_of_record(const struct two_way_pass *pass, const struct stored_record *record,
                                  char out[RECORD_NAME_SIZE]) {
    (void)snprintf(out, RECORD_NAME_SIZE, "%s%s", pass->up.to, record->path);
    return out;
}

static int receive_record(struct shoal_op *get, struct stored_record *record) {
    const uint64_t known = record->stamp;
    const struct shoal_file *file;
    const uint8_t *bytes;
    size_t size;
    int rc;
    record->stamp = 0;
    TRY(shoal_file_info(get, &file));
    record->version = file->version;
    record->stored_ms = file->modified_ms;
    record->stamp = stamp_of_stored(stamp_of_version(&file->version));
    if (record->stamp == known || S_ISLNK(file->attributes.mode)) {
        return 0;
    }
    while ((rc = shoal_read(get, &bytes, &size)) == 0 && record->content.error == 0) {
        buf_append(&record->content, bytes, size);
    }
    return rc == SHOAL_DONE ? 0 : rc;
}

int store_read_record(struct two_way_pass *pass, struct stored_record *record) {
    char name[RECORD_NAME_SIZE];
    struct shoal_op *get = shoal_get(pass->up.target_side.shoal, name_of_record(pass, record, name),
                                     SHOAL_OPTIONS(shoal_get_options, .raw = false));
    buf_init(&record->content, record->size_max);
    const int rc = receive_record(get, record);
    int exit_code = CLI_DONE;
    if (shoal_status_is_transient(rc) || rc == SHOAL_ERR_ABORTED) {
        exit_code = transfer_report(&pass->up, get, rc);
    } else if (record->content.error != 0) {
        cli_warning("%s is not used: it is larger than %zu bytes", name, record->size_max);
    } else if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        cli_warning("%s is not used: %s", name, shoal_op_error(get));
    }
    if (rc != 0 || record->content.error != 0) {
        buf_release(&record->content);
    }
    shoal_op_free(get);
    return exit_code;
}

static bool may_write(const struct shoal_client *rights, const char *name) {
    for (size_t i = 0; i < rights->write_prefix_count; i++) {
        if (starts_with(name, rights->write_prefixes[i])) {
            return true;
        }
    }
    return rights->access != SHOAL_ACCESS_READ;
}

int store_check_rights(struct shoal *shoal, const char *name, uint64_t *ret_login) {
    const struct shoal_client *rights;
    *ret_login = 0;
    if (!shoal_is_remote(shoal)) {
        return 0;
    }
    struct shoal_op *op = shoal_op_set_timeout(shoal_rights(shoal), RIGHTS_TIMEOUT_MS);
    int rc = shoal_rights_result(op, &rights);
    if (rc == 0) {
        *ret_login = sync_login_id(rights);
        rc = may_write(rights, name) ? 0 : SHOAL_ERR_DENIED;
    }
    shoal_op_free(op);
    return rc;
}

int store_replace_record(struct two_way_pass *pass, const struct stored_record *record, const struct buf *content) {
    char name[RECORD_NAME_SIZE];
    struct shoal *shoal = pass->up.target_side.shoal;
    if (store_check_rights(shoal, name_of_record(pass, record, name), &(uint64_t){0}) == SHOAL_ERR_DENIED) {
        return SHOAL_ERR_DENIED;
    }
    const struct shoal_change_options *options =
        SHOAL_OPTIONS(shoal_change_options, .if_absent = record->stamp == 0, .if_version = record->version);
    return shoal_finish(shoal_put_bytes(shoal, name, content->bytes, content->size, options));
}
