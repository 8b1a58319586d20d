/* shoal restore: lists a backup, loads or merges a snapshot into a swarm, or restores some of its files or a space. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/bucket_kinds.h"
#include "cli/backup/merge/merge.h"
#include "cli/recovery/lost_selection.h"
#include "cli/backup/maintain.h"
#include "cli/backup/format/selection.h"
#include "cli/gateways/etcd/hidden_keys.h"
#include "cli/jobs/submit/job_print.h"
#include "cli/recovery/lost_check.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/local_args.h"
#include "cli/bucket/losses.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/name_escape.h"
#include "node/base/s3_config.h"

#define POOL_KEY_START CATALOG_KIND("space") "\"jobs/" /* of the catalogue's entries for the space of a pool */
#define POOL_WAIT_MS 30000
#define ALL_SAVED_SNAPSHOTS UINT64_MAX

struct restore_options {
    bool json, verify, list, skip_corrupt, overwrite, dry_run, force, has_version, updates_buckets, merge, lost;
    bool no_files, no_owners, no_xattrs;
    uint64_t number; /* 0: the newest */
    const char *directory, *folder, *space, *added_keys;
    struct file_selection selection;
};

static int read_saved_snapshot(const struct archive *archive, uint64_t number, struct saved_snapshot *snapshot,
                               struct catalog *catalog) {
    bool exists = false;
    if (number == 0) {
        number = archive->numbers[archive->count - 1];
    }
    for (size_t i = 0; i < archive->count; i++) {
        if (archive->numbers[i] == number) {
            exists = true;
        }
    }
    if (!exists) {
        cli_error("%s has no snapshot %" PRIu64 "; 'shoal restore --list' lists the snapshots", archive->path, number);
        return CLI_NOT_FOUND;
    }

    int rc = saved_snapshot_read(archive, number, snapshot);
    if (rc == 0) {
        rc = catalog_load(archive, snapshot, catalog);
    }
    if (rc != CLI_DONE && archive->count > 1) {
        cli_error("find an intact snapshot with --verify, and select it with --snapshot");
    }
    return rc;
}

/* Names the last snapshot before each loss that was pending when this one was taken. */
static void warn_of_pending_loss(const struct archive *archive, const struct saved_snapshot *snapshot) {
    uint64_t stamp = snapshot->loss_stamp;
    for (size_t i = archive->count; stamp != 0 && i-- > 0;) {
        struct saved_snapshot earlier;
        const uint64_t number = archive->numbers[i];
        if (number >= snapshot->number || saved_snapshot_read(archive, number, &earlier) != CLI_DONE) {
            continue;
        }
        json_decref(earlier.catalog);
        if (earlier.loss_stamp != stamp && earlier.loss_stamp != LOSSES_UNRECORDED) {
            stamp = earlier.loss_stamp;
            cli_warning("the swarm may have lost data before snapshot %" PRIu64 " was taken; --snapshot %" PRIu64
                        " has the files from before that loss, and --merge adds them to a swarm",
                        snapshot->number, number);
        }
    }
}

/* `params` points to the other members. */
struct opened_snapshot {
    struct archive archive;
    struct saved_snapshot snapshot;
    struct catalog catalog;
    struct load_params params;
};

static int use_snapshot(const struct cli_args *args, const struct restore_options *o, enum archive_use use,
                        int (*task)(struct opened_snapshot *s, const struct restore_options *o)) {
    struct opened_snapshot s = {
        .params = {.args = args, .archive = &s.archive, .snapshot = &s.snapshot, .catalog = &s.catalog}};
    int rc = blocks_open(&s.archive, args->operands[0], use);
    catalog_init(&s.catalog, &s.archive);
    if (rc != CLI_DONE) {
        goto done;
    }
    rc = read_saved_snapshot(&s.archive, o->number, &s.snapshot, &s.catalog);
    if (rc != CLI_DONE) {
        goto done;
    }
    rc = task(&s, o);
done:
    saved_keys_release(o->selection.keys);
    shoal_close(s.params.shoal);
    catalog_clear(&s.catalog);
    json_decref(s.snapshot.catalog);
    blocks_close(&s.archive);
    return rc;
}

/* ---- a whole snapshot ------------------------------------------------------------------------------------------- */

static int print_result(const struct load_params *params, const struct catalog_totals *totals,
                        const struct load_result *result, uint64_t skipped, bool json) {
    if (json) {
        struct json_writer writer = json_begin_object(stdout);
        maintain_put_saved_snapshot(&writer, params->snapshot, totals);
        JSON_PUT(&writer, json_bool("resumed", result->resumed), json_big_uint("sent_bytes", result->sent_bytes),
                 json_uint("corrupt_versions", skipped));
        json_end(&writer);
    } else {
        fputs("restored ", stdout);
        maintain_print_saved_snapshot(params->snapshot, totals);
        printf(skipped > 0 ? "; skipped corrupt versions %" PRIu64 "\n" : "\n", skipped);
    }
    return cli_finish_output();
}

/* Lists the unfinished jobs, which must be submitted again: their signatures name the old swarm, so agents refuse
 * them. */
static void note_jobs_of_pool(struct shoal *shoal, const char *pool) {
    const struct shoal_job_info *job;
    struct shoal_op *view = shoal_op_set_wait(shoal_pool_watch(shoal, pool), POOL_WAIT_MS);
    if (shoal_pool_next(view, NULL) != 0) {
        shoal_op_free(view);
        return;
    }
    for (size_t i = 0; shoal_pool_job(view, NULL, i, &job) == 0; i++) {
        if (!job_state_is_final(job->state)) {
            cli_note("job %s in pool %s will not run until you submit it again; 'shoal job show' has its options",
                     job->spec->name, pool);
        }
    }
    shoal_op_free(view);
}

static void note_jobs(const struct load_params *params) {
    struct catalog_cursor *cursor = catalog_scan(params->catalog, POOL_KEY_START);
    for (const struct catalog_entry *entry = catalog_next(cursor); entry; entry = catalog_next(cursor)) {
        struct catalog_item item;
        catalog_item_init(&item, entry);
        if (!item.part) {
            note_jobs_of_pool(params->shoal, strchr(item.name, '/') + 1);
        }
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
}

/* A registration belongs to a node of the old swarm, so no node of this one restores it. */
static void note_services(struct shoal *shoal) {
    const struct shoal_key *record;
    struct shoal_op *op = shoal_kv_list(shoal, SHOAL_SERVICE_RECORDS, "", NULL);
    while (shoal_key_next(op, &record) == 0) {
        cli_note("service %s will not resolve until you register it again", record->key);
    }
    shoal_op_free(op);
}

/* A missing key may be a rule that denies access, and an overwrite would remove its present value. */
static int check_key_gaps(const struct saved_snapshot *snapshot, const struct restore_options *o) {
    if (!snapshot->lacks_keys || o->skip_corrupt) {
        return CLI_DONE;
    }
    cli_error("snapshot %" PRIu64 " lacks keys or S3 rules that were corrupt in the swarm; select an earlier one with "
              "--snapshot, or restore all of it with --skip-corrupt, and then run 'shoal key review'",
              snapshot->number);
    return CLI_FAILED;
}

static int restore_all(struct opened_snapshot *s, const struct restore_options *o) {
    struct load_result result;
    struct catalog_totals totals;
    TRY(check_key_gaps(&s->snapshot, o));
    kinds_recover(&s->snapshot, &s->catalog);
    kinds_drop_old_paths(&s->catalog);
    warn_of_pending_loss(&s->archive, &s->snapshot);
    const uint64_t lost = maintain_report_lost(&s->snapshot, &s->catalog);
    maintain_drop_lost(&s->snapshot, &s->catalog);
    uint64_t skipped = 0;
    if (o->skip_corrupt) {
        skipped = maintain_drop_corrupt(&s->archive, &s->snapshot, &s->catalog, NULL, NULL);
    }
    catalog_count(&s->catalog, &totals);
    totals.lost_versions = lost;

    s->params.force = o->force;
    TRY(cli_connect(s->params.args, NULL, -1, &s->params.shoal));
    TRY(load_saved_snapshot(&s->params, &result));
    TRY(print_result(&s->params, &totals, &result, skipped, o->json));
    note_jobs(&s->params);
    note_services(s->params.shoal);
    if (catalog_has_space(&s->catalog, S3_CONFIG_SPACE)) {
        cli_note("S3 keys and bucket policies are as in the backup; check them with 'shoal key review'");
    }
    return skipped + lost > 0 ? CLI_DEGRADED : CLI_DONE;
}

static int merge_snapshot(struct opened_snapshot *s, const struct restore_options *o) {
    struct histories histories = {.params = &s->params,
                                  .keys = o->selection.keys,
                                  .added_keys = o->added_keys,
                                  .dry_run = o->dry_run,
                                  .json = o->json,
                                  .skips_corrupt = o->skip_corrupt};
    TRY(check_key_gaps(&s->snapshot, o));
    TRY(cli_connect(s->params.args, NULL, -1, &s->params.shoal));
    kinds_recover(&s->snapshot, &s->catalog);
    kinds_drop_old_paths(&s->catalog);
    warn_of_pending_loss(&s->archive, &s->snapshot);
    histories.is_incomplete = maintain_report_lost(&s->snapshot, &s->catalog) > 0;
    maintain_drop_lost(&s->snapshot, &s->catalog);
    saved_keys_load(o->selection.keys, &s->catalog);
    return histories_merge(&histories);
}

/* ---- one space -------------------------------------------------------------------------------------------------- */

/* Kubernetes would act on each state between the present one and the saved one. */
static int refuse_etcd_gateways(struct shoal *shoal, const char *space) {
    const struct shoal_key *member;
    struct shoal_op *op = shoal_kv_list(shoal, space, ETCD_MEMBER_PREFIX, NULL);
    const int status = shoal_key_next(op, &member);
    TRY(cli_end_lookup(op, status));
    if (status == 0) {
        cli_error("an etcd gateway serves space %s; stop its gateways first, and wait 30 seconds if one was killed",
                  space);
        return CLI_PRECONDITION;
    }
    return CLI_DONE;
}

static int restore_space(struct opened_snapshot *s, const struct restore_options *o) {
    struct load_params *params = &s->params;
    struct space_rollback rollback = {.name = o->space, .overwrite = o->overwrite, .dry_run = o->dry_run};
    const uint64_t number = params->snapshot->number;
    TRY(check_key_gaps(&s->snapshot, o));
    if (!catalog_has_space(params->catalog, o->space)) {
        cli_error("snapshot %" PRIu64 " has no space %s; check the name, or select another with --snapshot", number,
                  o->space);
        return CLI_NOT_FOUND;
    }
    TRY(cli_connect(params->args, NULL, -1, &params->shoal));
    if (!o->dry_run) {
        TRY(refuse_etcd_gateways(params->shoal, o->space));
    }
    TRY(load_space_over(params, &rollback));

    if (o->json) {
        JSON_LINE(stdout, json_uint("snapshot", number), json_text("space", o->space),
                  json_uint("keys", rollback.saved), json_uint("replaced", rollback.replaced),
                  json_uint("removed", rollback.removed));
    } else {
        printf("%s space %s from snapshot %" PRIu64 ": keys %" PRIu64 ", replaced %" PRIu64 ", removed %" PRIu64 "\n",
               o->dry_run ? "would restore" : "restored", o->space, number, rollback.saved, rollback.replaced,
               rollback.removed);
    }
    return cli_finish_output();
}

/* ---- the settings of buckets ------------------------------------------------------------------------------------ */

static int restore_settings_of(struct opened_snapshot *s, const struct restore_options *o, const char *name) {
    const struct partial_params params = {.catalog = &s->catalog, .updates_buckets = true, .dry_run = o->dry_run};
    struct catalog_item bucket = {.name = name};
    if (name_is_plain(name)) {
        char *key = catalog_key("bucket", name, NULL);
        bucket.value = catalog_get_value(&s->catalog, key);
        free(key);
    }
    if (!bucket.value) {
        cli_error("snapshot %" PRIu64 " has no bucket '%s'; --no-files takes names without a slash", s->snapshot.number,
                  name);
        return CLI_NOT_FOUND;
    }
    const int rc = load_selected_bucket(&params, s->params.shoal, &bucket);
    catalog_item_release(&bucket);
    return rc;
}

static int restore_settings(struct opened_snapshot *s, const struct restore_options *o) {
    TRY(cli_connect(s->params.args, NULL, -1, &s->params.shoal));
    kinds_recover(&s->snapshot, &s->catalog);
    for (size_t i = 0; i < o->selection.count; i++) {
        TRY(restore_settings_of(s, o, o->selection.names[i]));
    }
    return CLI_DONE;
}

/* ---- selected files --------------------------------------------------------------------------------------------- */

static void warn_if_encrypted(struct catalog *catalog, const struct saved_keys *keys, const char *bucket) {
    char folder[SHOAL_BUCKET_MAX + 2];
    (void)snprintf(folder, sizeof(folder), "%s/", bucket);
    char *key = catalog_key("bucket", bucket, NULL);
    json_t *value = catalog_get_value(catalog, key);
    if (catalog_get_key_id(value, &(struct shoal_key_id){0}) && !saved_keys_find(keys, folder)) {
        cli_warning("bucket %s is encrypted, and without its key this machine sees only the ciphertext of its "
                    "names and files; save the recovery key as %s.key in $SHOAL_BUCKET_KEYS, with mode 600",
                    bucket, bucket);
    }
    json_decref(value);
    free(key);
}

static void explain_unmatched(const struct file_selection *selection, const bool *matched, struct catalog *whole) {
    for (size_t i = 0; i < selection->count; i++) {
        char bucket[SHOAL_BUCKET_MAX + 1];
        (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)strcspn(selection->names[i], "/"), selection->names[i]);
        if (!matched[i] && name_is_plain(bucket)) {
            warn_if_encrypted(whole, selection->keys, bucket);
        }
    }
}

static void warn_of_ciphertext(struct catalog *selected, const struct saved_keys *keys) {
    struct catalog_cursor *cursor = catalog_scan(selected, CATALOG_KIND("bucket"));
    for (const struct catalog_entry *entry = catalog_next(cursor); entry; entry = catalog_next(cursor)) {
        struct catalog_item bucket;
        catalog_item_init(&bucket, entry);
        warn_if_encrypted(selected, keys, bucket.name);
        catalog_item_release(&bucket);
    }
    catalog_cursor_free(cursor);
}

static int select_files(const struct archive *archive, const struct restore_options *o, uint64_t number, bool *matched,
                        struct saved_snapshot *ret_snapshot, struct catalog *out) {
    struct catalog whole;
    catalog_init(&whole, archive);
    catalog_init(out, archive);
    *ret_snapshot = (struct saved_snapshot){0};
    const int rc = read_saved_snapshot(archive, number, ret_snapshot, &whole);
    if (o->number != ALL_SAVED_SNAPSHOTS) {
        kinds_recover(ret_snapshot, &whole);
    }

    saved_keys_load(o->selection.keys, &whole);
    selection_apply(&o->selection, &whole, matched, out);
    selection_add_rules(&whole, out);
    if (o->number != ALL_SAVED_SNAPSHOTS) {
        explain_unmatched(&o->selection, matched, &whole);
    }
    saved_keys_load(o->selection.keys, out);
    if (o->directory) {
        warn_of_ciphertext(out, o->selection.keys);
    }
    catalog_clear(&whole);
    json_decref(ret_snapshot->catalog);
    ret_snapshot->catalog = NULL;
    return rc;
}

static int check_matched(const struct restore_options *o, const bool *matched, uint64_t number) {
    int rc = CLI_DONE;
    for (size_t i = 0; i < o->selection.count; i++) {
        const char *name = o->selection.names[i];
        const char *kind = o->has_version ? "such version of" : "file, folder or bucket";
        if (matched[i]) {
            continue;
        }
        char meant[NAMES_TEXT_SIZE];
        if (names_with_slashes(name, meant)) {
            cli_error("the backup has no %s '%s'; stored names use '/', so write '%s'", kind, name, meant);
        } else if (o->number == ALL_SAVED_SNAPSHOTS) {
            cli_error("the snapshots have no %s '%s'; end a prefix with '*'", kind, name);
        } else {
            cli_error("snapshot %" PRIu64
                      " has no %s '%s'; search all with --list --snapshot all, and end a prefix with '*'",
                      number, kind, name);
        }
        rc = CLI_NOT_FOUND;
    }
    return rc;
}

static int list_files(const struct archive *archive, const struct restore_options *o, bool *matched) {
    struct saved_snapshot snapshot = {0};
    const bool all = o->number == ALL_SAVED_SNAPSHOTS;
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int rc = CLI_DONE;
    for (size_t i = 0; i < (all ? archive->count : 1); i++) {
        struct catalog files;
        const int selected =
            select_files(archive, o, all ? archive->numbers[i] : o->number, matched, &snapshot, &files);
        if (rc == 0) {
            rc = selected;
        }
        selection_print(&files, o->selection.keys, snapshot.number, o->json ? &list : NULL);
        catalog_clear(&files);
    }

    if (o->json) {
        json_end(&list);
    }
    if (rc != 0) {
        return rc;
    }
    TRY(cli_finish_output());
    return check_matched(o, matched, snapshot.number);
}

/* The catalogue also has removed files, for their old versions. A name that selects only those restores nothing. */
static int check_current(const struct restore_options *o, struct catalog *files, uint64_t number) {
    int rc = CLI_DONE;
    for (size_t i = 0; i < o->selection.count; i++) {
        const struct file_selection one = {.names = &o->selection.names[i], .count = 1, .keys = o->selection.keys};
        struct catalog selected;
        struct catalog_totals totals;
        catalog_init(&selected, files->files.archive);
        selection_apply(&one, files, &(bool){false}, &selected);
        catalog_count(&selected, &totals);
        catalog_clear(&selected);
        if (totals.files + totals.lost_versions == 0) {
            cli_error("snapshot %" PRIu64
                      " has only old versions of '%s'; find one with --list, and select it with --version",
                      number, one.names[0]);
            rc = CLI_NOT_FOUND;
        }
    }
    return rc;
}

/* A user who names whole buckets probably expects more than their current files. */
static void note_merge(const struct restore_options *o) {
    for (size_t i = 0; !o->json && !o->dry_run && i < o->selection.count; i++) {
        const char *slash = strchr(names_without_scheme(o->selection.names[i]), '/');
        if (!slash || slash[1] == '\0') {
            cli_note("a restore by name adds no old versions, spaces, S3 keys or denials of keys; "
                     "'shoal restore --merge' does, and keeps both sides of a conflict");
            return;
        }
    }
}

static int restore_files(const struct cli_args *args, const struct archive *archive, const struct restore_options *o,
                         bool *matched) {
    struct saved_snapshot snapshot;
    struct catalog files;
    const struct partial_params params = {.args = args,
                                          .archive = archive,
                                          .catalog = &files,
                                          .keys = o->selection.keys,
                                          .overwrite = o->overwrite,
                                          .updates_buckets = o->updates_buckets,
                                          .no_owners = o->no_owners,
                                          .no_xattrs = o->no_xattrs,
                                          .dry_run = o->dry_run,
                                          .json = o->json};
    int rc = select_files(archive, o, o->number, matched, &snapshot, &files);
    if (rc != 0) {
        goto done;
    }

    rc = check_matched(o, matched, snapshot.number);
    if (rc != 0) {
        goto done;
    }
    rc = check_current(o, &files, snapshot.number);
    if (rc != 0) {
        goto done;
    }

    warn_of_pending_loss(archive, &snapshot);
    const bool is_incomplete = maintain_report_lost(&snapshot, &files) > 0;
    if (is_incomplete) {
        cli_error("find an earlier copy with --list --snapshot all, and select it with --snapshot");
    }
    maintain_drop_lost(&snapshot, &files);
    if (o->directory) {
        rc = partial_extract(&params, o->directory);
    } else if (o->folder) {
        load_warn_of_space(args, &files, o->folder, false);
        rc = partial_copy(&params, o->folder);
    } else {
        note_merge(o);
        load_warn_of_space(args, &files, "", false);
        rc = partial_restore(&params);
    }
    if (rc == CLI_DONE && is_incomplete) {
        rc = CLI_DEGRADED;
    }
done:
    catalog_clear(&files);
    return rc;
}

static int use_selection(const struct cli_args *args, const struct restore_options *o) {
    struct archive archive;
    bool *matched = calloc(o->selection.count + 1, sizeof(*matched));
    CHECK(matched);
    int rc = blocks_open(&archive, args->operands[0], ARCHIVE_READ);
    if (rc != 0) {
        goto done;
    }
    if (o->list) {
        rc = list_files(&archive, o, matched);
    } else {
        rc = restore_files(args, &archive, o, matched);
    }
done:
    blocks_close(&archive);
    saved_keys_release(o->selection.keys);
    free(matched);
    return rc;
}

/* ---- lost files ------------------------------------------------------------------------------------------------- */

static int repair_lost(struct shoal *shoal, const struct partial_params *params, struct catalog *whole,
                       struct saved_keys *keys) {
    struct lost_rows rows = {0};
    const char *gap = lost_check_await(shoal);
    const int listed = lost_rows_read(shoal, &rows);
    const size_t missing = lost_select(shoal, &rows, whole, keys, params->catalog);
    const bool has_rows = rows.count > 0;
    lost_rows_release(&rows);
    if (!has_rows) {
        TRY(listed);
    }
    TRY(partial_restore(params));
    TRY(listed);

    if (gap) {
        lost_check_warn(gap);
    }
    if (missing > 0) {
        cli_error("try another snapshot with --snapshot, or see 'shoal lost --help'");
        return CLI_DEGRADED;
    }
    return gap ? CLI_UNAVAILABLE : CLI_DONE;
}

static int restore_lost(struct opened_snapshot *s, const struct restore_options *o) {
    struct catalog files;
    const struct partial_params params = {.args = s->params.args,
                                          .archive = &s->archive,
                                          .catalog = &files,
                                          .keys = o->selection.keys,
                                          .only_repairs = true,
                                          .dry_run = o->dry_run,
                                          .json = o->json};
    TRY(cli_connect(s->params.args, NULL, -1, &s->params.shoal));
    kinds_recover(&s->snapshot, &s->catalog);
    maintain_drop_lost(&s->snapshot, &s->catalog);
    saved_keys_load(o->selection.keys, &s->catalog);

    catalog_init(&files, &s->archive);
    const int rc = repair_lost(s->params.shoal, &params, &s->catalog, o->selection.keys);
    catalog_clear(&files);
    return rc;
}

/* ---- options ---------------------------------------------------------------------------------------------------- */

static int read_number(const struct cli_value *value) {
    if (strcmp(value->text, "all") != 0) {
        return cli_read_count(value);
    }
    *(uint64_t *)value->field = ALL_SAVED_SNAPSHOTS;
    return CLI_END;
}

static int check_options(struct cli_args *args, const struct restore_options *o) {
    const bool is_partial = o->selection.count > 0 || o->directory || o->folder || o->space;
    const bool has_other_task = is_partial || o->list || o->verify || o->overwrite || o->updates_buckets || o->force;
    if (o->lost && (has_other_task || o->merge || o->skip_corrupt)) {
        return cli_refuse(args, "restore: --lost takes no name, and only the options of its line in the usage");
    }
    if (o->merge && has_other_task) {
        return cli_refuse(args, "restore: --merge takes no name, and only the options of its line in the usage");
    }
    if (o->added_keys && !o->merge) {
        return cli_refuse(args, "restore: --add-keys requires --merge");
    }
    if (o->space && (o->selection.count > 0 || o->directory || o->folder || o->list)) {
        return cli_refuse(args, "restore: --space takes no file name, and neither --to, --to-folder nor --list");
    }
    if (o->space && shoal_check_name(o->space, strlen(o->space), NULL) != 0) {
        return cli_refuse(args, "restore: --space needs the name of a space, as 'shoal space ls' shows it");
    }
    if (o->updates_buckets && (o->selection.count == 0 || o->directory || o->folder || o->list)) {
        return cli_refuse(args, "restore: --bucket-settings applies only to files that return under their own names");
    }
    if (o->no_files && (!o->updates_buckets || o->overwrite || o->has_version || o->json)) {
        return cli_refuse(
            args, "restore: --no-files requires --bucket-settings, and only the options of its line in the usage");
    }
    if ((o->no_owners || o->no_xattrs) && !o->directory) {
        return cli_refuse(args, "restore: --no-owners and --no-xattrs require --to");
    }
    if (o->directory && o->folder) {
        return cli_refuse(args, "restore: give only one of --to and --to-folder");
    }
    if (o->verify && (o->skip_corrupt || o->number > 0 || o->list || is_partial)) {
        return cli_refuse(args,
                          "restore: --verify checks all snapshots, so it takes no name, and no option but --json");
    }
    if (o->list && (o->skip_corrupt || o->directory || o->folder || o->overwrite || o->dry_run)) {
        return cli_refuse(args, "restore: --list restores nothing, so it takes only --snapshot, --version and --json");
    }
    if (o->number == ALL_SAVED_SNAPSHOTS && !o->list) {
        return cli_refuse(args, "restore: --snapshot all requires --list");
    }
    if (o->has_version && o->selection.count != 1) {
        return cli_refuse(args, "restore: --version requires exactly one name");
    }

    if (o->force && (is_partial || o->verify || o->list)) {
        return cli_refuse(args, "restore: --force applies only to a whole snapshot; to replace files, use --overwrite");
    }
    if (is_partial && o->skip_corrupt) {
        return cli_refuse(args, "restore: --skip-corrupt applies only to a whole snapshot");
    }
    if (!is_partial && !o->merge && !o->lost && (o->overwrite || o->dry_run)) {
        return cli_refuse(args, "restore: --overwrite and --dry-run require a name or --to; see also --merge");
    }
    return CLI_END;
}

static int restore_run(struct cli_args *args) {
    struct saved_keys keys = {0};
    struct restore_options o = {.selection.keys = &keys};
    char folder[NAMES_TEXT_SIZE];
    if (cli_parse(args, &o) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 1, args->argc, "BACKUP, a local directory") == CLI_STOP) {
        return args->exit;
    }
    local_convert_operand(args, 0);
    o.has_version = cli_given(args, "version");
    o.selection.names = args->operands + 1;
    o.selection.count = (size_t)args->operand_count - 1;
    if (check_options(args, &o) == CLI_STOP) {
        return args->exit;
    }
    if (o.folder) {
        if (names_read_folder(args, o.folder, folder) == CLI_STOP) {
            return args->exit;
        }
        o.folder = folder;
    }

    if (o.no_files) {
        return use_snapshot(args, &o, ARCHIVE_READ, restore_settings);
    }
    if (o.lost) {
        return use_snapshot(args, &o, ARCHIVE_READ, restore_lost);
    }
    if (o.merge) {
        return use_snapshot(args, &o, ARCHIVE_READ, merge_snapshot);
    }
    if (o.space) {
        return use_snapshot(args, &o, ARCHIVE_READ, restore_space);
    }
    const bool lists_snapshots = o.list && o.number == 0 && o.selection.count == 0;
    if (o.verify || lists_snapshots) {
        return maintain_report(args->operands[0], o.verify, o.json);
    }
    if (o.list || o.selection.count > 0 || o.directory || o.folder) {
        return use_selection(args, &o);
    }
    return use_snapshot(args, &o, ARCHIVE_RESTORE, restore_all);
}

static const struct cli_option options[] = {
    {"snapshot", 0, "N", "Use snapshot N instead of the newest one.",
     CLI_INTEGER(read_number, struct restore_options, number, 1, UINT32_MAX),
     .refusal = "restore: --snapshot needs the number of a snapshot, as --list shows it"},
    {"version", 0, "ID", "Restore this version of NAME instead of the snapshot's current one.",
     NAMES_VERSION(struct restore_options, selection.version)},
    {"to", 0, "PATH", "Write the files to PATH/BUCKET/KEY on this machine, without a swarm.",
     CLI_PATH(struct restore_options, directory)},
    {"to-folder", 0, "FOLDER", "Store the files as FOLDER/BUCKET/KEY, in any kind of bucket.",
     CLI_TEXT(struct restore_options, folder)},
    {"space", 0, "NAME", "Restore only this space, into a running swarm.", CLI_TEXT(struct restore_options, space)},
    {"merge", 0, NULL, "Add everything that the swarm lacks, and replace nothing.",
     CLI_FLAG(struct restore_options, merge)},
    {"add-keys", 0, "NAME,...", "With --merge, also add these S3 keys, with their rights.",
     CLI_TEXT(struct restore_options, added_keys)},
    {"bucket-settings", 0, NULL, "Give existing buckets their saved protections, quotas and S3 rules.",
     CLI_FLAG(struct restore_options, updates_buckets)},
    {"no-files", 0, NULL, "With --bucket-settings, restore nothing else.", CLI_FLAG(struct restore_options, no_files)},
    {"overwrite", 0, NULL, "Replace files or a space that differ from the snapshot.",
     CLI_FLAG(struct restore_options, overwrite)},
    {"no-owners", 0, NULL, "With --to, ignore owner and group.", CLI_FLAG(struct restore_options, no_owners)},
    {"no-xattrs", 0, NULL, "With --to, ignore extended attributes and ACLs.",
     CLI_FLAG(struct restore_options, no_xattrs)},
    {"dry-run", 'n', NULL, "Print what would be done, and change nothing.", CLI_FLAG(struct restore_options, dry_run)},
    {"skip-corrupt", 0, NULL, "Leave out file versions that are corrupt in BACKUP, and exit with 7 if any.",
     CLI_FLAG(struct restore_options, skip_corrupt)},
    {CLI_BANDWIDTH_OPTION},
    {"force", 0, NULL, "Load a whole snapshot even if the swarm has too little free space for it.",
     CLI_FLAG(struct restore_options, force)},
    {"list", 0, NULL, "List the snapshots. With --snapshot or NAME, list the files in them.",
     CLI_FLAG(struct restore_options, list)},
    {"lost", 0, NULL, "Repair only the files that 'shoal lost' lists, and exit with 7 if BACKUP lacks any.",
     CLI_FLAG(struct restore_options, lost)},
    {"verify", 0, NULL, "Check every snapshot in BACKUP against its checksums, without a swarm.",
     CLI_FLAG(struct restore_options, verify)},
    {"json", 0, NULL, "Print the result as JSON.", CLI_FLAG(struct restore_options, json)},
    {0}};

const struct cli_command command_restore = {
    .name = "restore",
    .summary = "list a backup, and restore files or a whole swarm from it",
    .synopsis =
        "  shoal restore [-d DIR] [--snapshot N] [--version ID] [--overwrite] [-n] [--json] BACKUP NAME...\n"
        "  shoal restore --to PATH [--snapshot N] [--version ID] [--overwrite] [-n] [--json] BACKUP [NAME...]\n"
        "  shoal restore [-d DIR] --to-folder FOLDER [OPTION...] BACKUP [NAME...]\n"
        "  shoal restore [-d DIR] [--snapshot N] [--skip-corrupt] [--force] [--json] BACKUP\n"
        "  shoal restore [-d DIR] --merge [--snapshot N] [--add-keys NAME,...] [--skip-corrupt] [-n] [--json] BACKUP\n"
        "  shoal restore [-d DIR] --space NAME [--snapshot N] [--overwrite] [-n] [--json] BACKUP\n"
        "  shoal restore [-d DIR] --lost [--snapshot N] [-n] [--json] BACKUP\n"
        "  shoal restore [-d DIR] --bucket-settings --no-files [--snapshot N] [-n] BACKUP BUCKET...\n"
        "  shoal restore --list [--snapshot N|all] [--json] BACKUP [NAME...]\n"
        "  shoal restore --verify [--json] BACKUP\n",
    .options = options,
    .description =
        "BACKUP is a directory that 'shoal backup' wrote. NAME is a file, a folder, a bucket, or a prefix\n"
        "that ends in '*'. With NAME, the command stores the files that the running swarm lacks, and repairs\n"
        "those that it cannot read. It reports each file with other content, and leaves it unchanged.\n\n"
        "Without NAME and --to, it loads the whole snapshot into an empty swarm, if it fits. Revisions and\n"
        "lock tokens continue above those of the old swarm. Files get new version ids and storage times.\n"
        "Start other clients only afterwards. If the command is interrupted, run it again to resume. Jobs\n"
        "and services belong to one swarm, so submit and register them again; the command lists them.\n\n"
        "With --merge, a swarm in use gets the buckets, files, old versions, keys of spaces and denials of\n"
        "access that it lacks. The saved content of a file that differs becomes NAME.conflict-TAG. The report\n"
        "lists conflicts and differences in access, and the exit code is 7 if some content stays in BACKUP.\n\n"
        "The exit code is 7 if the snapshot lacks versions that the swarm had lost. To bring back a file\n"
        "that was just removed or replaced, use 'shoal undo'.\n\n"
        "Examples:\n\n"
        "    shoal restore --list swarm-backup\n"
        "    shoal restore --overwrite swarm-backup docs/report.pdf\n",
    .encryption = SHOAL_ENCRYPTION_CIPHERTEXT,
    .keeps_history = true,
    .run = restore_run,
};
