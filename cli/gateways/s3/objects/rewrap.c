/* Wraps the key of every SSE-S3 object with the current master key. */
#include "cli/gateways/s3/objects/rewrap.h"

#include <stdio.h>
#include <string.h>

#include "cli/term/connect.h"

#define ATTEMPTS_MAX 8

static int report_unchanged(struct s3_rewrap *w, const char *name, const struct s3_object *object, const char *cause) {
    char version[S3_VERSION_ID_SIZE];
    s3_version_id_text(&object->version, true, version);
    cli_error("%s, version %s, keeps the key '%s': %s", name, version, object->encryption.master, cause);
    w->left++;
    return 0;
}

static int store_wrapped(struct s3_rewrap *w, struct http_arena *arena, const char *name,
                         const struct s3_object *object, const uint8_t key[S3_KEY_SIZE]) {
    struct s3_object changed = *object;
    struct shoal_system system;
    s3_wrap_key(w->keys, key, false, &changed);
    if (!s3_object_encode(arena, &changed, &system)) {
        return report_unchanged(w, name, object, "its headers and tags leave no space for a longer key name");
    }
    const int rc =
        shoal_finish(shoal_update(w->shoal, name,
                                  SHOAL_OPTIONS(shoal_update_options, .version = object->version, .if_revision = true,
                                                .revision = object->revision, .system = &system)));
    if (rc == 0) {
        w->rewrapped++;
    }

    /* An old version that the swarm cannot update can still become current again. */
    if (rc == SHOAL_ERR_NOT_FOUND) {
        const int found = shoal_finish(shoal_stat(w->shoal, name, &object->version));
        if (found == 0) {
            return report_unchanged(w, name, object,
                                    "it is kept for undo in a file system, or the swarm's upgrade is not final; repeat "
                                    "this later, or use 'shoal rm --version'");
        }
        return found;
    }
    return rc;
}

static int rewrap_object(struct s3_rewrap *w, struct http_arena *arena, const char *name,
                         const struct s3_object *object, bool is_upload) {
    uint8_t key[S3_KEY_SIZE];
    int rc = 0;
    if (!s3_master_key_find(w->keys, object->encryption.master)) {
        return report_unchanged(w, name, object, "the file has no such key; " S3_KEYS_REMEDY);
    }
    const struct s3_master_key *master = s3_unwrap_key(w->keys, object, is_upload, key);
    if (!master) {
        return report_unchanged(w, name, object, "the file's key of that name does not open it; " S3_KEYS_REMEDY);
    }
    if (master == &w->keys->at[w->keys->current]) {
        w->current++;
    } else if (is_upload) {
        rc = report_unchanged(w, name, object, "it is an open multipart upload; complete or abort it");
    } else {
        rc = store_wrapped(w, arena, name, object, key);
    }
    explicit_bzero(key, sizeof(key));
    return rc;
}

/* Returns 0, or an error whose message is shoal_error(). */
static int rewrap_version(struct s3_rewrap *w, const struct shoal_file *listed, bool is_upload) {
    struct shoal_op *op;
    if (is_upload) {
        op = shoal_upload_stat(w->shoal, listed->name, &listed->version, 0);
    } else {
        op = shoal_stat(w->shoal, listed->name, &listed->version);
    }
    const struct shoal_file *file;
    struct http_arena arena = {0};
    struct s3_object o;
    if (shoal_file_info(op, &file) != 0) {
        return shoal_finish(op);
    }
    int rc = 0;
    if (s3_object_decode(&arena, file, &o) != 0) {
        cli_error("%s: its S3 attributes are corrupt, or from a later release", listed->name);
        w->left++;
    } else if (s3_has_master_key(&o)) {
        rc = rewrap_object(w, &arena, listed->name, &o, is_upload);
    }
    http_arena_release(&arena);
    shoal_op_free(op);
    return rc;
}

static void rewrap_entry(struct s3_rewrap *w, const struct shoal_file *file, bool is_upload) {
    int rc = SHOAL_ERR_PRECONDITION;
    for (unsigned attempt = 0; rc == SHOAL_ERR_PRECONDITION && attempt < ATTEMPTS_MAX; attempt++) {
        rc = rewrap_version(w, file, is_upload);
    }
    if (rc != 0 && rc != SHOAL_ERR_NOT_FOUND) {
        w->exit_code = cli_report_last(rc);
        w->left++;
    }
}

static void rewrap_listed(struct s3_rewrap *w, const char *prefix, bool uploads) {
    struct shoal_op *op =
        shoal_list(w->shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .old_versions = !uploads, .uploads = uploads));
    const struct shoal_file *file;
    int rc;
    while ((rc = shoal_file_next(op, &file)) == 0) {
        if (file->has_sse) {
            rewrap_entry(w, file, uploads);
        }
    }
    if (rc < 0) {
        cli_error("%s may have %s with another key: %s", prefix, uploads ? "uploads" : "objects", shoal_op_error(op));
        w->exit_code = cli_exit_of(rc);
    }
    shoal_op_free(op);
}

/* Listings omit the names that a client cannot read, so a success would not mean that the old key is unused. */
static int require_all_names(struct shoal *shoal) {
    const struct shoal_client *client = NULL;
    struct shoal_op *op = shoal_whoami(shoal);
    int exit_code = cli_report(op, shoal_whoami_result(op, &client));
    if (exit_code == CLI_DONE && client->prefix_count > 0) {
        cli_error("sse-key: rewrap must see all buckets, and client %s is limited to prefixes; run it on a node, or "
                  "log in with a ticket without --prefix",
                  client->name);
        exit_code = CLI_FAILED;
    }
    shoal_op_free(op);
    return exit_code;
}

/* Uploads come first, so that one which is completed meanwhile is found as an object. */
int s3_rewrap_all(struct s3_rewrap *w) {
    int status = 0, exit_code = CLI_DONE;
    if (shoal_is_remote(w->shoal)) {
        exit_code = require_all_names(w->shoal);
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    struct shoal_op *op = shoal_bucket_list(w->shoal, NULL);
    const struct shoal_bucket *bucket;
    while ((status = shoal_bucket_next(op, &bucket)) == 0) {
        char prefix[SHOAL_BUCKET_MAX + 2];
        (void)snprintf(prefix, sizeof(prefix), "%s/", bucket->name);
        rewrap_listed(w, prefix, true);
        rewrap_listed(w, prefix, false);
    }
    exit_code = cli_report(op, status);
    shoal_op_free(op);
    return exit_code;
}
