/* A listing is not a snapshot: a file that moves to a name which the listing has passed is missing from it. So the
 * files are listed several times, and a name that was saved once is never dropped.
 *
 * The second pass saves every change since the first. Content is "displaced" if it was listed as current, but is no
 * longer saved as current under that name; it may have moved. Later passes save only new names and names with displaced
 * content, so that they end under a steady load. The last pass is the first one that displaces nothing.
 *
 * A listing also reads the current and the old versions of a name at different times, and misses a version that changes
 * sides in between, as in a put or an undo. So a name gets the versions of all passes, as far as they still exist. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/format/digest_map.h"
#include "cli/backup/format/keys.h"
#include "cli/backup/format/listing.h"
#include "cli/backup/save/save.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/term/progress.h"
#include "cli/tree/copy/worker_pool.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "cli/backup/save/save_plain.h"

#define FULL_PASSES 2
#define PASSES_MAX 6
#define READ_ATTEMPTS_MAX 20 /* for a file that is replaced while it is read */
#define SAVE_WORKERS 48

struct file_saver {
    struct save_params params;
    struct save_context context;
    struct worker_pool pool;
    struct catalog resumed; /* the files of an interrupted run */
    struct progress progress;
    uint32_t pass; /* from 1 */
    atomic_uint_fast64_t read_bytes;
    atomic_int failure; /* an exit code; no further file is tried */
    struct catalog *catalog;
    json_t *trees;        /* the names of the buckets with the layout fs */
    pthread_mutex_t lock; /* for the members below */
    FILE *journal;
    struct digest_map displaced;
    struct saved_keys keys;
    bool needs_pass;
};

/* ---- the journal of finished files ------------------------------------------------------------------------------ */

/* Loads the files that an interrupted run had finished, and opens the journal for appending. A lost line only costs a
 * repeated download, so the journal is not synced, and corrupt lines are skipped. */
static int open_journal(struct file_saver *s) {
    char *line = NULL;
    size_t capacity = 0;
    int fd = openat(s->params.archive->fd, ARCHIVE_PROGRESS, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0) {
        return archive_fail(s->params.archive, "open", ARCHIVE_PROGRESS);
    }
    s->journal = fdopen(fd, "a+");
    CHECK(s->journal);

    bool torn = false;
    for (ssize_t size; (size = getline(&line, &capacity, s->journal)) > 0;) {
        torn = line[size - 1] != '\n';
        const char *text = record_unseal(line, (size_t)size);
        if (text) {
            (void)catalog_apply(&s->resumed, text);
        }
    }
    free(line);
    if (torn) {
        (void)fputs("\n", s->journal);
    }
    return CLI_DONE;
}

static void journal_file(void *saver, const char *key, const char *value) {
    struct file_saver *s = saver;
    char *text = NULL;
    CHECK(asprintf(&text, "%s\t%s", key, value) > 0);
    char *line = record_seal(text);
    pthread_mutex_lock(&s->lock);
    if (fputs(line, s->journal) >= 0 && fflush(s->journal) == 0) {
        s->params.archive->written_bytes += strlen(line);
    }
    pthread_mutex_unlock(&s->lock);
    free(line);
    free(text);
}

/* ---- one version ------------------------------------------------------------------------------------------------ */

/* These members are omitted while they are zero. */
static void describe_system(const struct shoal_file *file, json_t *value) {
    if (file->system.summary_size > 0 || file->system.details_size > 0) {
        record_set(value, "summary", record_hex(file->system.summary, file->system.summary_size));
        record_set(value, "details", record_hex(file->system.details, file->system.details_size));
    }
    if (file->lock.retention != SHOAL_RETENTION_NONE || file->lock.legal_hold) {
        record_set(value, "lock",
                   record_pack("{sisosb}", "retention", file->lock.retention, "until_ms",
                               record_number(file->lock.until_ms), "legal_hold", file->lock.legal_hold));
    }
    if (file->revision > 0) {
        record_set(value, "revision", record_number(file->revision));
    }
    if (file->is_marker) {
        record_set(value, "marker", json_true());
    }
}

json_t *save_describe_version(const struct shoal_file *file) {
    json_t *value =
        record_pack("{sososososososos[]}", "version", record_hex(&file->version, sizeof(file->version)), "size",
                    record_number(file->size), "modified_ms", record_number(file->modified_ms), "digest",
                    record_hex(&file->digest, DIGEST_SIZE), "mode", record_number(file->attributes.mode), "mtime_ns",
                    record_number(file->attributes.mtime_ns), "user",
                    record_hex(file->attributes.user, file->attributes.user_size), "blocks");
    if (file->composed) {
        CHECK(json_object_set(value, "composed", json_object_get(value, "digest")) == 0);
    }
    describe_system(file, value);
    return value;
}

/* Copies the content into the backup's blocks, and returns a status of libshoal. A restore compares the digest of the
 * content. The swarm's digest of a composed file is a different one, so such a file is hashed here. */
static int copy_content(struct file_saver *s, struct shoal_op *op, struct block_writer *writer, json_t *version) {
    const bool composed = json_object_get(version, "composed") != NULL;
    struct shoal_hasher *hasher = NULL;
    if (composed) {
        hasher = shoal_hasher_new();
    }
    struct shoal_digest digest;
    const uint8_t *bytes;
    size_t size;
    int rc = 0;
    CHECK(hasher || !composed);
    while (writer->status == CLI_DONE && (rc = shoal_read(op, &bytes, &size)) == 0) {
        block_writer_add(writer, bytes, size);
        if (hasher) {
            shoal_hasher_add(hasher, bytes, size);
        }
        s->read_bytes += size;
        progress_add(&s->progress, size);
    }
    if (hasher) {
        CHECK(shoal_hasher_finish(hasher, &digest) == 0);
        CHECK(json_object_set_new(version, "digest", record_hex(&digest, DIGEST_SIZE)) == 0);
    }
    return rc;
}

enum download { DOWNLOAD_SAVED, DOWNLOAD_ABSENT, DOWNLOAD_DROPPED /* while it was read */, DOWNLOAD_CORRUPT };

/* Appends the version to `versions`. A zero `wanted` selects the current one. Of a bucket with versioning, only
 * the object view is saved, because a restore would turn the undo versions into retained ones. */
static int download(struct file_saver *s, struct shoal *shoal, const struct listed_name *listed,
                    struct shoal_version wanted, json_t *versions, enum download *out) {
    const struct shoal_file *file;
    struct block_writer writer;
    json_t *version = NULL;
    struct shoal_op *op =
        shoal_get(shoal, listed->name,
                  SHOAL_OPTIONS(shoal_get_options, .version = wanted, .as_object = listed->is_versioned, .raw = true));
    int status = shoal_file_info(op, &file);
    int rc = CLI_DONE;
    *out = DOWNLOAD_ABSENT;
    if (status_is_corrupt(status)) {
        *out = DOWNLOAD_CORRUPT;
        goto done;
    }
    if (status != 0) {
        const bool absent = status == SHOAL_ERR_NOT_FOUND || status == SHOAL_ERR_NO_BUCKET;
        if (!absent) {
            rc = cli_report(op, status);
        }
        goto done;
    }

    wanted = file->version;
    version = save_describe_version(file);
    block_writer_init(&writer, s->params.archive, json_object_get(version, "blocks"));
    status = copy_content(s, op, &writer, version);
    rc = block_writer_finish(&writer, status == SHOAL_DONE);
    if (rc != CLI_DONE) {
        goto done;
    }

    if (status == SHOAL_DONE) {
        *out = DOWNLOAD_SAVED;
        record_append(versions, json_incref(version));
    } else if (shoal_finish(shoal_stat(shoal, listed->name, &wanted)) == SHOAL_ERR_NOT_FOUND) {
        *out = DOWNLOAD_DROPPED;
    } else if (status_is_corrupt(status)) {
        *out = DOWNLOAD_CORRUPT;
    } else {
        rc = cli_report(op, status);
    }
done:
    json_decref(version);
    shoal_op_free(op);
    return rc;
}

/* Compares the revision too, because a change in place keeps the version's id and raises only its revision. */
static bool is_version(const json_t *saved, const struct listed_version *version) {
    struct shoal_version found;
    size_t size = 0;
    return record_get_bytes(json_object_get(saved, "version"), &found, sizeof(found), &size) && size == sizeof(found) &&
           memcmp(&found, &version->version, size) == 0 &&
           json_integer_value(json_object_get(saved, "revision")) == version->revision;
}

/* The records of a name from which versions can be taken over. Each may be NULL. */
enum source { SOURCE_THIS_RUN, SOURCE_PREVIOUS, SOURCE_RESUMED, SOURCES };

/* If the source has a record of the version and its blocks are stored, appends that record to `versions` and returns
 * true, which saves a download. With `verify`, the blocks are also read and checked. */
static bool reuse_version(const struct file_saver *s, json_t *const sources[SOURCES], enum source source, bool verify,
                          const struct listed_version *version, json_t *versions) {
    const json_t *known = json_object_get(sources[source], "versions");
    struct saved_version saved;
    for (size_t i = 0; i < json_array_size(known); i++) {
        json_t *candidate = json_array_get(known, i);
        if (!is_version(candidate, version) || !catalog_get_version(candidate, &saved) || saved.inode) {
            continue;
        }
        /* A version that an earlier run could not read may have been repaired since, so it is downloaded again. */
        if (saved.is_lost && source != SOURCE_THIS_RUN) {
            continue;
        }
        if (saved.is_lost || blocks_are_stored(s->params.archive, saved.blocks, saved.size, verify)) {
            record_append(versions, json_incref(candidate));
            return true;
        }
    }
    return false;
}

static json_t *describe_lost(const struct listed_version *listed) {
    struct shoal_file file = {.version = listed->version,
                              .size = listed->size,
                              .modified_ms = listed->modified_ms,
                              .revision = listed->revision};
    memcpy(file.digest.bytes, listed->digest.bytes, DIGEST_SIZE);
    json_t *version = save_describe_version(&file);
    record_set(version, "lost", json_true());
    return version;
}

/* Decrypts a name for a message, if this machine has the key. */
static const char *show_name(struct file_saver *s, const struct listed_name *listed, char out[SHOAL_NAME_MAX + 1]) {
    pthread_mutex_lock(&s->lock);
    const char *shown = saved_keys_show_name(&s->keys, s->catalog, listed->name, out);
    pthread_mutex_unlock(&s->lock);
    return shown;
}

/* Appends a listed version to `versions`, or a record of its loss (I18). The blocks of an interrupted run were not
 * synced, so they are verified. */
static int save_version(struct file_saver *s, struct shoal *shoal, const struct listed_name *listed,
                        const struct listed_version *version, json_t *const sources[SOURCES], json_t *versions,
                        enum download *out) {
    char plain[SHOAL_NAME_MAX + 1];
    *out = DOWNLOAD_SAVED;
    if (reuse_version(s, sources, SOURCE_THIS_RUN, false, version, versions)) {
        return CLI_DONE;
    }
    if (!s->params.full && reuse_version(s, sources, SOURCE_PREVIOUS, false, version, versions)) {
        return CLI_DONE;
    }
    if (reuse_version(s, sources, SOURCE_RESUMED, true, version, versions)) {
        return CLI_DONE;
    }

    TRY(download(s, shoal, listed, version->version, versions, out));
    if (*out != DOWNLOAD_CORRUPT) {
        return CLI_DONE;
    }
    *out = DOWNLOAD_SAVED;
    progress_clear(&s->progress);
    if (reuse_version(s, sources, SOURCE_PREVIOUS, true, version, versions)) {
        cli_warning("the swarm cannot read a version of %s, so the snapshot takes it from the previous one; "
                    "'shoal restore BACKUP NAME' repairs it",
                    show_name(s, listed, plain));
        return CLI_DONE;
    }
    record_append(versions, describe_lost(version));
    return CLI_DONE;
}

/* ---- one name --------------------------------------------------------------------------------------------------- */

/* Records that the content may have moved to another name, and requests a further pass to look for it. */
static void displace(struct file_saver *s, const struct digest *content) {
    pthread_mutex_lock(&s->lock);
    *digest_map_at(&s->displaced, content) = 1;
    s->needs_pass = true;
    pthread_mutex_unlock(&s->lock);
}

/* Returns whether the current version in the record of an earlier pass, `saved`, can stay. After the full passes it
 * stays even if the file has changed, unless the new content is displaced and so may have been moved here. */
static bool keeps_current(struct file_saver *s, const struct listed_name *listed, const json_t *saved) {
    const json_t *current = catalog_current_version(saved);
    if (!saved || (listed->exists && !current)) {
        return false;
    }
    if (!listed->exists || is_version(current, &listed->versions[0])) {
        return true;
    }
    pthread_mutex_lock(&s->lock);
    bool settled = s->pass > FULL_PASSES && !digest_map_get(&s->displaced, &listed->versions[0].digest);
    pthread_mutex_unlock(&s->lock);
    return settled;
}

static struct shoal_version id_of(const json_t *saved) {
    struct shoal_version id;
    size_t size = 0;
    CHECK(record_get_bytes(json_object_get(saved, "version"), &id, sizeof(id), &size) && size == sizeof(id));
    return id;
}

static bool has_unsaved_version(const struct listed_name *listed, const json_t *saved) {
    const json_t *versions = json_object_get(saved, "versions");
    size_t shared = 0;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const struct shoal_version id = id_of(json_array_get(versions, i));
        if (listed_name_find(listed, &id) < listed->count) {
            shared++;
        }
    }
    return shared < listed->count;
}

static bool has_id(const json_t *saved, const struct shoal_version *wanted) {
    const json_t *versions = json_object_get(saved, "versions");
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const struct shoal_version id = id_of(json_array_get(versions, i));
        if (memcmp(&id, wanted, sizeof(id)) == 0) {
            return true;
        }
    }
    return false;
}

/* Reduces `listed` to the history that ends with the current version of `saved`, if that has one. Returns false if that
 * version is gone. */
static bool go_back_to_saved(struct listed_name *listed, const json_t *saved) {
    const json_t *current = catalog_current_version(saved);
    if (!current) {
        return true;
    }
    const struct shoal_version id = id_of(current);
    const size_t index = listed_name_find(listed, &id);
    if (index == listed->count) {
        return false;
    }

    /* An undo may have put older versions ahead of it. They return behind it. */
    const struct listed_version newest = listed->versions[index];
    size_t first = index;
    for (size_t i = index; i-- > 0;) {
        if (has_id(saved, &listed->versions[i].version)) {
            listed->versions[first--] = listed->versions[i];
        }
    }
    listed->versions[first] = newest;
    listed_name_go_back(listed, first);
    return true;
}

/* Adds the versions of `saved` that the listing has missed. Each was current a moment ago, so it is the newest old one.
 */
static int add_missed_versions(struct shoal *shoal, struct listed_name *listed, const json_t *saved) {
    const json_t *versions = json_object_get(saved, "versions");
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const struct shoal_version id = id_of(json_array_get(versions, i));
        const struct shoal_file *file;
        if (listed_name_find(listed, &id) < listed->count) {
            continue;
        }
        struct shoal_op *op = shoal_stat(shoal, listed->name, &id);
        const int status = shoal_file_info(op, &file);
        if (status == 0) {
            listed_name_insert(listed, listed->exists ? 1 : 0, file);
        }
        TRY(cli_end_lookup(op, status));
    }
    return CLI_DONE;
}

/* Fills `versions`, oldest first. If the listed current version is gone, its successor takes its place. */
static int collect_versions(struct file_saver *s, struct shoal *shoal, const struct listed_name *listed,
                            json_t *const sources[SOURCES], json_t *versions, bool *ret_exists) {
    const size_t with_undo = listed->exists ? SHOAL_VERSIONS_MAX + 1 : SHOAL_VERSIONS_MAX;
    const size_t most = listed->is_versioned ? listed->count : with_undo;
    enum download result = DOWNLOAD_SAVED;
    for (size_t i = MIN(listed->count, most); i-- > 0;) {
        TRY(save_version(s, shoal, listed, &listed->versions[i], sources, versions, &result));
    }

    if (listed->exists && result != DOWNLOAD_SAVED) {
        char plain[SHOAL_NAME_MAX + 1];
        displace(s, &listed->versions[0].digest);
        result = DOWNLOAD_DROPPED;
        for (int attempt = 0; result == DOWNLOAD_DROPPED && attempt < READ_ATTEMPTS_MAX; attempt++) {
            TRY(download(s, shoal, listed, (struct shoal_version){0}, versions, &result));
        }
        if (result == DOWNLOAD_DROPPED) {
            cli_error("%s is replaced faster than it can be read; keep more old versions with 'shoal bucket set'",
                      show_name(s, listed, plain));
            return CLI_FAILED;
        }
        if (result == DOWNLOAD_CORRUPT) {
            cli_error("%s was replaced during the backup, and its new version cannot be read",
                      show_name(s, listed, plain));
            return CLI_FAILED;
        }
    }
    *ret_exists = listed->exists && result == DOWNLOAD_SAVED && !catalog_ends_with_marker(versions);
    return CLI_DONE;
}

/* Takes `key` and `versions`. */
static void record_file(struct file_saver *s, char *key, json_t *versions, bool exists,
                        json_t *const sources[SOURCES]) {
    struct digest listed;
    json_t *file = record_pack("{sosb}", "versions", versions, "removed", !exists);
    const json_t *replaced = catalog_current_version(sources[SOURCE_THIS_RUN]);
    const json_t *composed = json_object_get(replaced, "composed");
    const bool stays = json_equal(replaced, catalog_current_version(file));
    if (!stays && record_get_digest(composed ? composed : json_object_get(replaced, "digest"), &listed)) {
        displace(s, &listed);
    }
    const bool is_new = s->params.full || !json_equal(file, sources[SOURCE_PREVIOUS]);
    char *value = record_text(file);
    if (is_new) {
        journal_file(s, key, value);
    }
    catalog_set(s->catalog, key, value);
}

struct save_job {
    struct listed_name *name;
    char *key;
    json_t *saved; /* by an earlier pass, or NULL */
    bool keeps_current;
};

static void free_job(void *job) {
    struct save_job *j = job;
    listed_name_free(j->name);
    free(j->key);
    json_decref(j->saved);
    free(j);
}

/* Leaves `versions` empty if the record of an earlier pass is to stay. */
static int collect_job(struct file_saver *s, struct shoal *shoal, const struct save_job *j,
                       json_t *const sources[SOURCES], json_t *versions, bool *ret_exists) {
    TRY(add_missed_versions(shoal, j->name, j->saved));
    if (j->keeps_current && !go_back_to_saved(j->name, j->saved)) {
        return CLI_DONE;
    }
    return collect_versions(s, shoal, j->name, sources, versions, ret_exists);
}

static struct progress_amount amount_of(const struct listed_name *listed) {
    struct progress_amount amount = {.files = listed->exists};
    for (size_t i = 0; i < listed->count; i++) {
        amount.bytes += listed->versions[i].size;
    }
    return amount;
}

static int save_name(void *ctx, struct pool_worker *worker, void *job) {
    struct file_saver *s = ctx;
    struct save_job *j = job;
    json_t *sources[SOURCES] = {[SOURCE_THIS_RUN] = j->saved};
    json_t *versions = record_pack("[]");
    bool exists = false;
    int rc = CLI_DONE;
    if (!s->failure) {
        sources[SOURCE_PREVIOUS] = catalog_get_value(s->params.previous, j->key);
        sources[SOURCE_RESUMED] = catalog_get_value(&s->resumed, j->key);
        const struct progress_amount amount = j->saved ? (struct progress_amount){0} : amount_of(j->name);
        rc = collect_job(s, worker->shoal, j, sources, versions, &exists);
        progress_finish(&s->progress, amount);
    }
    if (rc != CLI_DONE) {
        s->failure = rc;
    } else if (json_array_size(versions) > 0 && (exists || !catalog_current_version(j->saved))) {
        record_file(s, j->key, json_incref(versions), exists, sources);
        j->key = NULL;
    }
    json_decref(sources[SOURCE_PREVIOUS]);
    json_decref(sources[SOURCE_RESUMED]);
    json_decref(versions);
    free_job(j);
    return rc;
}

/* The save_fallback of save_plain_files: takes `listed`, and queues it for a worker. Returns false to end the pass. */
static bool submit_name(void *saver, struct listed_name *listed) {
    struct file_saver *s = saver;
    struct save_job *j = malloc(sizeof(*j));
    CHECK(j);
    j->name = listed;
    j->key = catalog_key("file", listed->name, NULL);
    j->saved = catalog_get_value(s->catalog, j->key);
    j->keeps_current = keeps_current(s, j->name, j->saved);
    if (j->keeps_current && !has_unsaved_version(j->name, j->saved)) {
        free_job(j);
    } else if (!pool_submit(&s->pool, j)) {
        return false;
    }
    return !s->failure;
}

/* ---- passes ----------------------------------------------------------------------------------------------------- */

void save_end_part(const struct save_params *params, const char *kind, const char *name) {
    if (shoal_skip_corrupt(params->shoal, true) == 0) {
        return;
    }
    json_t *part = json_sprintf("%s %s", kind, name);
    CHECK(json_object_set_new(params->gaps, json_string_value(part), json_true()) == 0);
    json_decref(part);
}

static bool has_gap(const struct save_params *params, const char *bucket) {
    char part[sizeof("bucket ") + SHOAL_BUCKET_MAX];
    (void)snprintf(part, sizeof(part), "bucket %s", bucket);
    return json_object_get(params->gaps, part) != NULL;
}

/* Notes a bucket with the layout fs when it first appears. One snapshot cannot have files of both layouts in a bucket.
 */
static int check_layout(struct file_saver *s, const struct bucket_description *bucket) {
    char *key = catalog_key("bucket", bucket->name, NULL);
    json_t *earlier = catalog_get_value(s->catalog, key);
    int rc = CLI_DONE;
    if (earlier && catalog_bucket_is_fs(earlier) != bucket->is_fs) {
        cli_error("the bucket %s was removed during the backup", bucket->name);
        rc = CLI_FAILED;
    } else if (!earlier && bucket->is_fs) {
        record_append(s->trees, json_string(bucket->name));
    }
    json_decref(earlier);
    free(key);
    return rc;
}

/* The files of a bucket that is deleted during the backup stay in the snapshot, so its description must stay too. */
static void save_description(struct file_saver *s, const struct bucket_description *bucket) {
    char *key = catalog_key("bucket", bucket->name, NULL);
    char *value = bucket->has_record ? NULL : catalog_get(s->catalog, key);
    if (!value) {
        value = record_text(saved_bucket_encode(bucket));
    }
    catalog_set(s->catalog, key, value);
    saved_bucket_add_rules(s->params.rules, bucket);
}

static int list_bucket(struct file_saver *s, const struct shoal_bucket *listed, struct catalog *names) {
    struct bucket_description bucket;
    int rc = bucket_describe(s->params.shoal, listed, SHOAL_ACCESS_ADMIN, &bucket);
    save_end_part(&s->params, "bucket", listed->name);
    if (rc == CLI_FAILED && has_gap(&s->params, listed->name)) {
        cli_error("the snapshot omits the bucket %s, because its description is corrupt", listed->name);
        rc = CLI_DONE;
        goto done;
    }
    if (rc != CLI_DONE) {
        goto done;
    }
    rc = check_layout(s, &bucket);
    if (rc != CLI_DONE) {
        goto done;
    }
    save_description(s, &bucket);
    if (!bucket.is_fs) {
        rc = listing_add_to_save(s->params.shoal, bucket.name, bucket.modes.versioning != SHOAL_VERSIONING_OFF, names);
    }
    if (rc == CLI_DEGRADED) {
        *s->params.lacks_bucket = true;
        rc = CLI_DONE;
    }
done:
    bucket_description_release(&bucket);
    return rc;
}

/* All names are listed before any is read, which keeps the time short in which a move goes unnoticed. */
static int list_names(struct file_saver *s, struct catalog *names) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(s->params.shoal, NULL);
    struct progress_amount total = {0};
    int status = 0, rc = CLI_DONE;
    while ((status = shoal_bucket_next(op, &bucket)) == 0) {
        total.files += bucket->files;
        const bool saves_old = !bucket->is_automatic || bucket->retained > 0;
        total.bytes += bucket->bytes + (saves_old ? bucket->old_bytes : 0);
        save_end_part(&s->params, "list of", "buckets");
        rc = list_bucket(s, bucket, names);
        save_end_part(&s->params, "bucket", bucket->name);
        if (rc != CLI_DONE) {
            goto done;
        }
    }
    rc = cli_report(op, status);
    if (s->pass == 1) {
        progress_begin(&s->progress, total);
    }
done:
    shoal_op_free(op);
    return rc;
}

static int save_names(struct file_saver *s, struct catalog *names) {
    pool_start(&s->pool,
               &(const struct pool_params){
                   .args = s->params.args, .interrupt_fd = -1, .work = save_name, .drop = free_job, .ctx = s});
    s->pool.workers_max = MIN(s->pool.workers_max, SAVE_WORKERS);
    int rc = save_plain_files(&s->context, names, submit_name, s);
    if (rc != CLI_DONE) {
        s->failure = rc;
    }
    rc = pool_finish(&s->pool);
    return s->failure ? s->failure : rc;
}

static int run_pass(struct file_saver *s) {
    struct catalog names;
    catalog_init(&names, s->params.archive);
    s->needs_pass = s->pass < FULL_PASSES;
    int rc = list_names(s, &names);
    if (rc == CLI_DONE) {
        save_end_part(&s->params, "list of", "buckets");
        rc = save_names(s, &names);
        (void)shoal_skip_corrupt(s->params.shoal, true); /* Its listings only supply the content of known names. */
    }
    catalog_clear(&names);
    return rc;
}

static int save_all(struct file_saver *s) {
    TRY(open_journal(s));
    for (s->pass = 1; s->needs_pass && s->pass <= PASSES_MAX; s->pass++) {
        TRY(run_pass(s));
    }
    for (size_t i = 0; i < json_array_size(s->trees); i++) {
        const char *bucket = json_string_value(json_array_get(s->trees, i));
        TRY(save_tree(&s->context, bucket));
        save_end_part(&s->params, "bucket", bucket);
    }
    return CLI_DONE;
}

int save_files(const struct save_params *params, struct catalog *out, uint64_t *ret_read_bytes) {
    struct file_saver s = {.params = *params, .lock = PTHREAD_MUTEX_INITIALIZER, .catalog = out, .needs_pass = true};
    s.context = (struct save_context){.save = params,
                                      .resumed = &s.resumed,
                                      .out = out,
                                      .progress = &s.progress,
                                      .read_bytes = &s.read_bytes,
                                      .journal = journal_file,
                                      .ctx = &s};
    s.trees = record_pack("[]");
    catalog_init(&s.resumed, params->archive);
    progress_init(&s.progress, "backup", PROGRESS_SIZE_UNKNOWN);

    const int rc = save_all(&s);
    json_decref(s.trees);
    progress_clear(&s.progress);
    if (s.journal) {
        (void)fclose(s.journal);
    }
    catalog_clear(&s.resumed);
    digest_map_clear(&s.displaced);
    saved_keys_release(&s.keys);
    *ret_read_bytes = s.read_bytes;
    return rc;
}
