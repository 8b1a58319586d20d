/* Collects the names of a bucket, each with its versions, in a catalogue; see listing.h. */
#include "cli/backup/format/listing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/errors.h"

/* A value is two flags, and then the array of versions as it is in memory, in hexadecimal. */
enum { FLAG_EXISTS, FLAG_VERSIONED, FLAGS };

static void store(struct catalog *listing, const struct listed_name *listed) {
    const size_t size = listed->count * sizeof(*listed->versions);
    char *value = malloc(FLAGS + HEX_SIZE(size));
    CHECK(value);
    value[FLAG_EXISTS] = listed->exists ? '1' : '0';
    value[FLAG_VERSIONED] = listed->is_versioned ? '1' : '0';
    hex_encode((const uint8_t *)listed->versions, size, value + FLAGS);
    catalog_set(listing, catalog_key("file", listed->name, NULL), value);
}

/* Without a value, the name has no versions. */
static struct listed_name *decode(const char *name, const char *value) {
    struct listed_name *listed = calloc(1, sizeof(*listed));
    CHECK(listed && name);
    listed->name = strdup(name);
    CHECK(listed->name);
    if (value) {
        listed->exists = value[FLAG_EXISTS] == '1';
        listed->is_versioned = value[FLAG_VERSIONED] == '1';
        listed->count = strlen(value + FLAGS) / 2 / sizeof(*listed->versions);
        listed->versions = calloc(listed->count, sizeof(*listed->versions));
        CHECK(listed->versions);
        record_unhex(value + FLAGS, listed->count * sizeof(*listed->versions), listed->versions);
    }
    return listed;
}

static struct listed_name *load(struct catalog *listing, const char *name) {
    char *key = catalog_key("file", name, NULL);
    char *value = catalog_get(listing, key);
    struct listed_name *listed = decode(name, value);
    free(value);
    free(key);
    return listed;
}

void listed_name_free(struct listed_name *listed) {
    if (listed) {
        free(listed->name);
        free(listed->versions);
        free(listed);
    }
}

/* A listing resumes after the last version that it returned. If that version was removed meanwhile, the listing starts
 * the name again, so versions can arrive twice. Returns whether `old` is such a repetition. If so, it drops the
 * versions collected after `old`, because those that still exist will arrive again. */
static bool rewind_to(struct listed_name *listed, const struct shoal_version *old) {
    for (size_t i = listed->exists ? 1 : 0; i < listed->count; i++) {
        if (memcmp(&listed->versions[i].version, old, sizeof(*old)) == 0) {
            listed->count = i + 1;
            return true;
        }
    }
    return false;
}

size_t listed_name_find(const struct listed_name *listed, const struct shoal_version *id) {
    size_t index = 0;
    while (index < listed->count && memcmp(&listed->versions[index].version, id, sizeof(*id)) != 0) {
        index++;
    }
    return index;
}

void listed_name_go_back(struct listed_name *listed, size_t index) {
    CHECK(index < listed->count);
    listed->count -= index;
    memmove(listed->versions, listed->versions + index, listed->count * sizeof(*listed->versions));
    listed->exists = true;
}

void listed_name_insert(struct listed_name *listed, size_t index, const struct shoal_file *file) {
    struct listed_version *versions = reallocarray(listed->versions, listed->count + 1, sizeof(*versions));
    CHECK(versions && index <= listed->count);
    listed->versions = versions;
    memmove(versions + index + 1, versions + index, (listed->count - index) * sizeof(*versions));
    listed->count++;

    versions[index] = (struct listed_version){.version = file->version,
                                              .size = file->size,
                                              .modified_ms = file->modified_ms,
                                              .mtime_ns = file->attributes.mtime_ns,
                                              .revision = file->revision,
                                              .is_marker = file->is_marker};
    memcpy(versions[index].digest.bytes, file->digest.bytes, DIGEST_SIZE);
}

/* Puts the current version first, and appends an old one, so that the newest is first whichever arrives earlier. */
static void add_version(struct listed_name *listed, const struct shoal_file *file) {
    if (file->is_old && rewind_to(listed, &file->version)) {
        return;
    }
    listed_name_insert(listed, file->is_old ? listed->count : 0, file);
    if (!file->is_old && !file->is_marker) {
        listed->exists = true;
    }
}

/* Current and old versions are read at different times. If the file was replaced in between, its "current" version also
 * appears among the old ones, behind any that were written later. Dropping everything before that second appearance
 * leaves the history as it was when the current version was read. */
static void drop_later_versions(struct listed_name *listed) {
    for (size_t i = 1; listed->exists && i < listed->count; i++) {
        if (memcmp(&listed->versions[i].version, &listed->versions[0].version, sizeof(struct shoal_version)) == 0) {
            listed_name_go_back(listed, i);
            break;
        }
    }
}

struct listed_name *listing_find(struct catalog *listing, const char *name) {
    struct listed_name *listed = load(listing, name);
    if (listed->count == 0) {
        listed_name_free(listed);
        return NULL;
    }
    drop_later_versions(listed);
    return listed;
}

struct listed_name *listing_decode(const struct catalog_entry *entry) {
    char *name = catalog_file_name(entry->key);
    struct listed_name *listed = decode(name, entry->value);
    free(name);
    drop_later_versions(listed);
    return listed;
}

static int next_version(struct shoal_op *op, bool omits_automatic, const struct shoal_file **ret_file) {
    int rc;
    do {
        rc = shoal_file_next(op, ret_file);
    } while (rc == 0 && omits_automatic && (*ret_file)->is_automatic);
    return rc;
}

static int add_bucket(struct shoal *shoal, const char *bucket, bool is_versioned, bool omits_automatic,
                      struct catalog *listing) {
    char prefix[SHOAL_BUCKET_MAX + 2];
    const struct shoal_file *file;
    (void)snprintf(prefix, sizeof(prefix), "%s/", bucket);
    struct shoal_op *op = shoal_list(shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .old_versions = true));
    int rc = next_version(op, omits_automatic, &file);
    while (rc == 0) {
        /* The old versions of a long name are not listed next to it, so continue from any stored earlier. */
        struct listed_name *listed = load(listing, file->name);
        listed->is_versioned = is_versioned;
        do {
            add_version(listed, file);
            rc = next_version(op, omits_automatic, &file);
        } while (rc == 0 && strcmp(file->name, listed->name) == 0);
        store(listing, listed);
        listed_name_free(listed);
    }
    if (rc == SHOAL_ERR_NO_BUCKET) {
        cli_error("the bucket %s has no files left: it was just removed, or a rescue has lost them all; run "
                  "'shoal bucket rm %s', and then restore it from an earlier snapshot",
                  bucket, bucket);
        rc = CLI_DEGRADED;
    } else {
        rc = cli_report(op, rc);
    }
    shoal_op_free(op);
    return rc;
}

int listing_add_bucket(struct shoal *shoal, const char *bucket, bool is_versioned, struct catalog *listing) {
    return add_bucket(shoal, bucket, is_versioned, false, listing);
}

int listing_add_to_save(struct shoal *shoal, const char *bucket, bool is_versioned, struct catalog *listing) {
    return add_bucket(shoal, bucket, is_versioned, true, listing);
}

bool status_is_corrupt(int status) {
    return status == ERR_CORRUPT || status == ERR_DAMAGED;
}
