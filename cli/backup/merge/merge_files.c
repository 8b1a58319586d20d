/* Merges the files. A name that the swarm does not know gets all its saved versions. Nothing can be inserted below the
 * versions of any other name, so the content that it lacks is stored beside it:
 *
 *   NAME.conflict-TAG   the saved current version, if the swarm has or has removed another one
 *   NAME.history-TAG    a removed file, whose old versions are the saved old versions
 *
 * The tag is the start of a digest, so a repeated merge finds these names again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/merge/merge.h"
#include "cli/backup/format/listing.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/backup/format/selection.h"
#include "cli/term/format.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define TIME_TEXT_SIZE (sizeof("modified ") + FORMAT_TIME_MAX)

struct file_merger {
    struct histories *h;
    struct catalog stored; /* the listing of the swarm */
    struct catalog known;  /* the saved files whose names the swarm has */
};

/* One name, on one worker. */
struct merged_name {
    struct file_merger *merger;
    struct shoal *shoal;
    struct file_history saved;
    const struct listed_name *listed; /* or NULL */
};

/* Returns NULL if the file's bucket is left out. */
static const json_t *find_bucket(const struct histories *h, const char *name) {
    char bucket[FULL_NAME_SIZE];
    bucket[strcspn(selection_full_name(name, bucket), "/")] = '\0';
    return json_object_get(h->buckets, bucket);
}

static bool can_append(const struct histories *h, const char *name, bool is_fs) {
    const char *slash = is_fs ? strrchr(name, '/') : strchr(name, '/');
    const size_t size = strlen(slash ? slash + 1 : name) + MERGE_SUFFIX_SIZE - 1;
    return json_is_true(find_bucket(h, name)) && size <= (is_fs ? SHOAL_FS_NAME_MAX : SHOAL_FILE_KEY_MAX);
}

static void note_file(struct histories *h, enum note_kind kind, const char *name, const char *text) {
    char plain[SHOAL_NAME_MAX + 1];
    histories_note(h, kind, "file", saved_keys_plain_name(h->keys, name, plain), "%s", text);
}

/* A restore or a copy stores old content anew, so the time of storing is only a fallback, and is named as such. */
static void describe_time(uint64_t mtime_ns, uint64_t stored_ms, char out[TIME_TEXT_SIZE]) {
    char date[FORMAT_TIME_MAX];
    format_date(mtime_ns != 0 ? (int64_t)mtime_ns / 1000000000 : (int64_t)(stored_ms / 1000), date);
    (void)snprintf(out, TIME_TEXT_SIZE, "%s %s", mtime_ns != 0 ? "modified" : "stored", date);
}

/* `shoal restore` cannot read the data directory that a reclaim may have as its source. */
static const char *restore_prelude(const struct histories *h) {
    return h->is_reclaim ? "write a backup with --save-to, and then " : "";
}

bool histories_note_conflict(struct histories *h, const char *name, const struct saved_version *saved,
                             const struct listed_version *present, char suffix[MERGE_SUFFIX_SIZE]) {
    char plain[SHOAL_NAME_MAX + 1], saved_time[TIME_TEXT_SIZE], present_time[TIME_TEXT_SIZE];
    const bool is_stored = can_append(h, name, saved->inode != NULL);
    histories_suffix("conflict", &saved->digest, suffix);
    describe_time(saved->attributes.mtime_ns, saved->modified_ms, saved_time);
    describe_time(present->mtime_ns, present->modified_ms, present_time);
    if (is_stored) {
        histories_note(h, NOTE_CONFLICT, "file", name, "last %s; the %s's, %s, %s %s%s", present_time,
                       histories_source(h), saved_time, h->dry_run ? "would become" : "is now", name, suffix);
    } else {
        histories_note(h, NOTE_CONFLICT, "file", saved_keys_plain_name(h->keys, name, plain),
                       "last %s; the other content, %s, is only in the %s; %srestore this name with --to to "
                       "read it, or with --overwrite to make it current",
                       present_time, saved_time, histories_source(h), restore_prelude(h));
        h->is_incomplete = true;
    }
    return is_stored;
}

/* Returns SHOAL_DONE if that version of the swarm has the saved content, 0 if it may have another, or an error. */
static int compare_present(struct shoal *shoal, const char *name, const struct shoal_version *id /* or NULL */,
                           const struct saved_version *saved) {
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(shoal, name, id);
    int status = shoal_file_info(op, &file);
    if (status == 0 && saved_version_matches(saved, file)) {
        status = SHOAL_DONE;
    }
    shoal_op_free(op);
    return status;
}

void histories_note_corrupt(void *histories, const char *name, const struct saved_version *saved, bool is_current) {
    struct histories *h = histories;
    const int status = compare_present(h->params->shoal, name, NULL, saved);
    if (status == SHOAL_DONE ||
        (!is_current && compare_present(h->params->shoal, name, &saved->id, saved) == SHOAL_DONE)) {
        return;
    }
    const char *text = "it is corrupt in the backup, and the swarm's file may differ";
    if (!is_current) {
        text = "an old version, which is corrupt in the backup";
    } else if (status == SHOAL_ERR_NOT_FOUND || status == SHOAL_ERR_NO_BUCKET) {
        text = "it is STILL MISSING, because it is corrupt in the backup; try another snapshot or copy";
    }
    note_file(h, NOTE_LEFT_OUT, name, text);
    h->corrupt++;
    h->is_incomplete = true;
}

/* ---- one name --------------------------------------------------------------------------------------------------- */

static bool is_same(const struct listed_version *present, const struct saved_version *saved) {
    if (present->is_marker || saved->is_marker) {
        return false;
    }
    return digest_equal(&present->digest, &saved->digest) || digest_equal(&present->digest, &saved->swarm_digest);
}

static bool has_content(const struct listed_name *listed, const struct saved_version *saved) {
    for (size_t i = 0; listed && i < listed->count; i++) {
        if (is_same(&listed->versions[i], saved)) {
            return true;
        }
    }
    return false;
}

/* Stores the versions from `first` on, on top of `listed`, which may be NULL. */
static int store(const struct merged_name *m, const struct file_history *file, size_t first,
                 const struct listed_name *listed) {
    struct histories *h = m->merger->h;
    int rc = CLI_DONE;
    if (!h->dry_run) {
        rc = load_versions(&h->sender, m->shoal, file, first, listed);
    } else if (!h->json && !file->removed) {
        char plain[SHOAL_NAME_MAX + 1];
        flockfile(stdout);
        format_planned("restore", saved_keys_plain_name(h->keys, file->name, plain));
        funlockfile(stdout);
    }
    if (rc == CLI_PRECONDITION) {
        cli_error("%s was written during the merge, and was not replaced", file->name);
    }
    TRY(rc);
    h->files += file->removed ? 0 : 1;
    h->old_versions += json_array_size(file->versions) - first - (file->removed ? 0 : 1);
    return CLI_DONE;
}

/* While a name needs several writes, it has this key in MERGE_SPACE. That distinguishes the versions of an interrupted
 * merge from an earlier state of the file, which must stay. */
static void journal_key(const char *name, char out[HEX_SIZE(DIGEST_SIZE)]) {
    struct digest digest;
    digest_of(name, strlen(name), &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, out);
}

static int is_interrupted(const struct merged_name *m, const char *name, bool *out) {
    char key[HEX_SIZE(DIGEST_SIZE)];
    const struct shoal_key *row;
    journal_key(name, key);
    struct shoal_op *op = shoal_kv_get(m->shoal, MERGE_SPACE, key, NULL);
    const int status = shoal_key_next(op, &row);
    *out = status == 0;
    return cli_end_lookup(op, status);
}

static int store_with_journal(const struct merged_name *m, const struct file_history *file, size_t first,
                              const struct listed_name *listed) {
    char key[HEX_SIZE(DIGEST_SIZE)];
    if (m->merger->h->dry_run || (json_array_size(file->versions) == 1 && !file->removed)) {
        return store(m, file, first, listed);
    }
    journal_key(file->name, key);
    TRY(cli_finish(shoal_kv_put(m->shoal, MERGE_SPACE, key, "", 0, NULL)));
    TRY(store(m, file, first, listed));
    return cli_finish(shoal_kv_remove(m->shoal, MERGE_SPACE, key, NULL));
}

static int add_current(const struct merged_name *m, const json_t *version) {
    char suffix[MERGE_SUFFIX_SIZE], name[FULL_NAME_SIZE + MERGE_SUFFIX_SIZE];
    struct histories *h = m->merger->h;
    struct saved_version saved;
    CHECK(catalog_get_version(version, &saved));
    const bool is_known = !h->is_reclaim && has_content(m->listed, &saved); /* A reclaim knows that it was lost. */
    if (!m->listed->exists && is_known) {
        note_file(h, NOTE_LEFT_OUT, m->saved.name, "the swarm has removed it; to undo that, restore it by name");
        return CLI_DONE;
    }
    if (m->listed->exists && is_same(&m->listed->versions[0], &saved)) {
        return CLI_DONE;
    }
    if (is_known && m->listed->is_versioned) { /* Other old versions expire. */
        note_file(h, NOTE_CONFLICT, m->saved.name, "the backup's content is an old version; see 'ls --versions'");
        return CLI_DONE;
    }
    if (!histories_note_conflict(h, m->saved.name, &saved, &m->listed->versions[0], suffix)) {
        return CLI_DONE;
    }
    (void)snprintf(name, sizeof(name), "%s%s", m->saved.name, suffix);
    struct listed_name *copy = listing_find(&m->merger->stored, name);
    json_t *versions = record_pack("[O]", version);
    const struct file_history conflict = {.name = name, .versions = versions, .is_copy = true};
    const int rc = copy ? CLI_DONE : store(m, &conflict, 0, NULL);
    json_decref(versions);
    listed_name_free(copy);
    return rc;
}

/* `copy` has the name of `history`, or is NULL. A user may have brought it back with `undo`, and then it must stay. */
static int add_history(const struct merged_name *m, const struct file_history *history,
                       const struct listed_name *copy) {
    struct histories *h = m->merger->h;
    const bool exists = copy && copy->exists;
    bool resumes = false;
    if (exists) {
        TRY(is_interrupted(m, history->name, &resumes));
    }
    if (json_array_size(history->versions) == 0 && !resumes) {
        return CLI_DONE;
    }
    if (!can_append(h, m->saved.name, false) || (exists && !resumes)) {
        char plain[SHOAL_NAME_MAX + 1];
        histories_note(h, NOTE_LEFT_OUT, "file", saved_keys_plain_name(h->keys, m->saved.name, plain),
                       "its old versions; %srestore them with --version and --to", restore_prelude(h));
        h->is_incomplete = true;
        return CLI_DONE;
    }
    histories_note(h, NOTE_ADDED, "file", m->saved.name, "its saved old versions, as those of %s", history->name);
    return store_with_journal(m, history, 0, copy);
}

static int add_old_versions(const struct merged_name *m) {
    char suffix[MERGE_SUFFIX_SIZE], name[FULL_NAME_SIZE + MERGE_SUFFIX_SIZE];
    struct histories *h = m->merger->h;
    const size_t count = json_array_size(m->saved.versions) - (m->saved.removed ? 0 : 1);
    struct saved_version saved;
    if (count == 0) {
        return CLI_DONE;
    }
    CHECK(catalog_get_version(json_array_get(m->saved.versions, 0), &saved));
    histories_suffix("history", &saved.digest, suffix);
    (void)snprintf(name, sizeof(name), "%s%s", m->saved.name, suffix);
    struct listed_name *copy = listing_find(&m->merger->stored, name);
    json_t *missing = record_pack("[]");
    for (size_t i = 0; i < count; i++) {
        json_t *version = json_array_get(m->saved.versions, i);
        CHECK(catalog_get_version(version, &saved));
        if (!h->is_reclaim && m->saved.removed && m->listed->exists && is_same(&m->listed->versions[0], &saved)) {
            note_file(h, NOTE_REVIEW, m->saved.name, "it is removed in the backup");
        }
        if (!saved.is_marker && !has_content(m->listed, &saved) && !has_content(copy, &saved)) {
            CHECK(json_array_append(missing, version) == 0);
        }
    }

    const struct file_history history = {.name = name, .versions = missing, .removed = true, .is_copy = true};
    const int rc = add_history(m, &history, copy);
    json_decref(missing);
    listed_name_free(copy);
    return rc;
}

static int merge_name(const struct merged_name *m, const json_t *file) {
    if (!m->listed) {
        return store_with_journal(m, &m->saved, 0, NULL);
    }
    const bool is_short = m->listed->count < json_array_size(m->saved.versions);
    bool resumes = false;
    if ((is_short || (m->saved.removed && m->listed->exists)) && load_is_beginning(m->listed, &m->saved)) {
        TRY(is_interrupted(m, m->saved.name, &resumes));
    }
    if (resumes) {
        return store_with_journal(m, &m->saved, m->listed->count, m->listed);
    }
    catalog_set(&m->merger->known, catalog_key("file", m->saved.name, NULL), record_text(record_pack("O", file)));
    if (!m->saved.removed) {
        TRY(add_current(m, catalog_current_version(file)));
    }
    return add_old_versions(m);
}

/* A delete marker with no content directly below it cannot be written conditionally, so it could hide a file that a
 * client has just stored. Returns a new array without such markers. */
static json_t *drop_idle_markers(const json_t *versions) {
    json_t *kept = record_pack("[]");
    bool has_content_below = false;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        struct saved_version saved;
        CHECK(catalog_get_version(json_array_get(versions, i), &saved));
        if (!saved.is_marker || has_content_below) {
            CHECK(json_array_append(kept, json_array_get(versions, i)) == 0);
        }
        has_content_below = !saved.is_marker;
    }
    return kept;
}

static int merge_entry(void *ctx, struct shoal *shoal, const struct catalog_item *file) {
    struct file_merger *merger = ctx;
    if (catalog_file_is_fs(file->value) || !find_bucket(merger->h, file->name)) {
        return CLI_DONE;
    }
    struct listed_name *listed = listing_find(&merger->stored, file->name);
    json_t *versions = drop_idle_markers(json_object_get(file->value, "versions"));
    const struct merged_name m = {
        .merger = merger,
        .shoal = shoal,
        .saved = {.name = file->name, .versions = versions, .removed = !catalog_current_version(file->value)},
        .listed = listed};
    const int rc = json_array_size(versions) > 0 ? merge_name(&m, file->value) : CLI_DONE;
    json_decref(versions);
    listed_name_free(listed);
    return rc;
}

/* ---- all names -------------------------------------------------------------------------------------------------- */

/* Leaves out a bucket that cannot be listed. */
static int list_buckets(struct file_merger *m) {
    const char *name;
    json_t *unused;
    void *next;
    json_object_foreach_safe(m->h->buckets, next, name, unused) {
        char *key = catalog_key("bucket", name, NULL);
        json_t *saved = catalog_get_value(m->h->params->catalog, key);
        struct bucket_description bucket = {0};
        int rc = CLI_DONE;
        CHECK(saved_bucket_decode(saved, &bucket));
        if (!catalog_bucket_is_fs(saved)) {
            rc = listing_add_bucket(m->h->params->shoal, name, bucket.modes.versioning != SHOAL_VERSIONING_OFF,
                                    &m->stored);
        }
        json_decref(saved);
        free(key);
        if (rc == CLI_UNAVAILABLE) {
            return rc;
        }
        if (rc != CLI_DONE) {
            m->h->failed++;
            (void)json_object_del(m->h->buckets, name);
        }
    }
    return CLI_DONE;
}

/* Returns an error only if the merge must stop. */
static int count_failures(struct histories *h, int rc, uint64_t failed) {
    h->failed += failed;
    return failed > 0 && rc != CLI_UNAVAILABLE ? CLI_DONE : rc;
}

static int merge_flat_files(struct file_merger *m) {
    struct histories *h = m->h;
    struct catalog_work work = {.args = h->params->args, .workers_max = PARTIAL_WORKERS, .work = merge_entry, .ctx = m};
    TRY(list_buckets(m));
    work.progress = &h->sender.progress;
    catalog_begin_progress(h->params->catalog, work.progress);
    int rc = catalog_each_item(h->params->catalog, CATALOG_KIND("file"), &work);
    TRY(count_failures(h, rc, work.failed));
    if (!h->dry_run && h->failed == 0) {
        const int status = shoal_finish(shoal_space_remove(h->params->shoal, MERGE_SPACE, true));
        TRY(cli_report_last(status == SHOAL_ERR_NOT_FOUND ? 0 : status));
    }

    if (h->is_reclaim) {
        return CLI_DONE; /* It has repaired the lost files before. */
    }
    const struct partial_params repair = {.args = h->params->args,
                                          .archive = h->params->archive,
                                          .catalog = &m->known,
                                          .keys = h->keys,
                                          .dry_run = h->dry_run,
                                          .json = h->json};
    uint64_t repaired, failed;
    progress_clear(&h->sender.progress);
    rc = partial_repair(&repair, &repaired, &failed);
    h->repaired += repaired;
    return count_failures(h, rc, failed);
}

int histories_merge_files(struct histories *h) {
    struct file_merger m = {.h = h};
    catalog_init(&m.stored, h->params->archive);
    catalog_init(&m.known, h->params->archive);
    int rc = merge_flat_files(&m);
    catalog_clear(&m.known);
    catalog_clear(&m.stored);
    TRY(rc);

    struct tree_load trees = {.args = h->params->args,
                              .catalog = h->params->catalog,
                              .sender = &h->sender,
                              .histories = h,
                              .dry_run = h->dry_run,
                              .json = h->json};
    rc = load_trees(&trees);
    h->files += trees.restored;
    h->repaired += trees.repaired;
    return count_failures(h, rc, trees.failed);
}
