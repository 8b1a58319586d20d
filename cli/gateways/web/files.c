/* The routes of listings, versions, removal, undo, copies and moves. */
#include "cli/tree/list/file_json.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/preconditions.h"
#include "cli/gateways/web/s3_user.h"
#include "cli/lib/shoal_encryption.h"

#define REMOVED_SCAN_MAX 5000 /* names that one page of removed files examines */

/* ---- folders ---------------------------------------------------------------------------------------------------- */

struct web_listing {
    uint64_t limit, scanned;
    bool removed;
    uint64_t marked_ms; /* the date of the last delete marker, which has ended the version that follows it */
    char last[SHOAL_FILE_KEY_MAX + 1]; /* the key of the last name */
};

static void put_entry(struct json_writer *json, const struct shoal_file *file, bool versions) {
    char mode[FILE_MODE_SIZE], changed[FORMAT_TIME_MAX];
    json_open_object(json, NULL);
    file_json_entry(json, file, file->is_folder, versions);
    if (!file->is_folder && file_source(&file->attributes, mode, changed)) {
        JSON_PUT(json, json_text("changed", changed));
    }
    json_close(json);
}

/* Returns false if the page is full. */
static bool take_entry(struct web_request *r, struct web_listing *listing, const struct shoal_file *file) {
    const bool is_further_version = listing->removed && strcmp(file->key, listing->last) == 0;
    if (file->is_marker) {
        listing->marked_ms = file->modified_ms;
    }
    if (is_further_version || file->is_marker || !web_s3_may_list(r, file)) {
        return true; /* a further version, one without content, or a hidden name */
    }
    if (json_count(&r->json) == listing->limit) {
        return false;
    }
    if (listing->scanned == REMOVED_SCAN_MAX) {
        return false;
    }

    listing->scanned++;
    (void)snprintf(listing->last, sizeof(listing->last), "%s", file->key);
    if (!listing->removed) {
        put_entry(&r->json, file, false);
    } else if (file->is_old) {
        const uint64_t removed_ms = r->s3 ? listing->marked_ms : file->ended_ms; /* S3's view has no end times */
        json_open_object(&r->json, NULL);
        file_json_version(&r->json, file);
        JSON_PUT(&r->json, json_or_null(removed_ms != 0, json_time("removed", removed_ms)));
        json_close(&r->json);
    }
    return true;
}

static void entries_arrived(struct web_request *r) {
    struct web_listing *listing = r->state;
    const struct shoal_file *file;
    int rc;
    do {
        rc = shoal_file_next(r->op, &file);
    } while (rc == 0 && take_entry(r, listing, file));
    if (web_has_result(r, rc)) {
        json_close(&r->json);
        WEB_SEND(r, json_text("next", rc == 0 ? listing->last : NULL));
    }
}

void web_route_files(struct web_request *r) {
    struct web_listing *listing = web_new_state(r, sizeof(*listing));
    const char *prefix = web_text(r, "prefix", "");
    const char *after = web_text(r, "after", "");
    const bool recursive = web_flag(r, "recursive");
    listing->limit = web_count(r, "limit", WEB_PAGE_DEFAULT, 1, WEB_PAGE_MAX);
    listing->removed = web_flag(r, "removed");
    if (r->over) {
        return;
    }

    (void)snprintf(listing->last, sizeof(listing->last), "%s", after);
    json_open_array(&r->json, "files");
    web_follow(
        r,
        web_s3_list(r, prefix,
                    SHOAL_OPTIONS(shoal_list_options, .folders = !recursive && !listing->removed,
                                  .old_versions = listing->removed, .end_times = listing->removed, .after = after,
                                  .page_size = listing->removed ? 0 : (uint32_t)listing->limit + 1)),
        entries_arrived);
}

/* ---- one file --------------------------------------------------------------------------------------------------- */

/* The name of the file becomes the state of the request. */
static const char *keep_name(struct web_request *r) {
    const char **name = (const char **)web_new_state(r, sizeof(*name));
    *name = web_file_name(r, "name");
    return *name;
}

static void file_described(struct web_request *r) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    if (web_has_result(r, rc)) {
        file_json_details(&r->json, file);
        web_send(r);
    }
}

void web_route_file(struct web_request *r) {
    const char *name = web_file_name(r, "name");
    const struct shoal_version version = web_version(r);
    if (!r->over) {
        web_follow(r, shoal_stat(r->shoal, name, &version), file_described);
    }
}

/* The name is listed as a prefix, so longer names follow its versions. */
static void versions_arrived(struct web_request *r) {
    const char *name = *(const char **)r->state;
    const struct shoal_file *file;
    int rc;
    while ((rc = shoal_file_next(r->op, &file)) == 0 && strcmp(file->name, name) == 0 &&
           json_count(&r->json) < WEB_PAGE_MAX) {
        if (web_s3_may_list(r, file)) {
            put_entry(&r->json, file, true);
        }
    }

    if (web_has_result(r, rc)) {
        json_close(&r->json);
        const bool has_more = rc == 0 && strcmp(file->name, name) == 0 && web_s3_may_list(r, file);
        WEB_SEND(r, json_bool("more", has_more));
    }
}

void web_route_versions(struct web_request *r) {
    const char *name = keep_name(r);
    if (!r->over) {
        json_open_array(&r->json, "versions");
        web_follow(
            r,
            web_s3_list(r, name,
                        SHOAL_OPTIONS(shoal_list_options, .old_versions = true, .page_size = SHOAL_VERSIONS_MAX + 1)),
            versions_arrived);
    }
}

static void removed_version_found(struct web_request *r) {
    const struct shoal_file *file;
    const int rc = shoal_file_info(r->op, &file);
    const bool is_gone = rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_NO_BUCKET;
    if (rc != SHOAL_PENDING) {
        WEB_SEND(r, json_or_null(rc == 0 || is_gone, json_bool("kept", rc == 0)));
    }
}

/* Looks up the removed version, to report whether it is kept for undo. Only a conditional removal knows that
 * version. */
static void file_removed(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (!web_has_result(r, rc)) {
        return;
    }
    const char *name = *(const char **)r->state;
    if (!web_is_conditional(r)) {
        web_send(r);
    } else if (r->s3) {
        web_follow(r, shoal_head(r->shoal, name, &r->condition.if_version), removed_version_found);
    } else {
        web_follow(r, shoal_stat(r->shoal, name, &r->condition.if_version), removed_version_found);
    }
}

static void start_removal(struct web_request *r) {
    const char *name = *(const char **)r->state;
    if (r->condition.if_absent) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "there is no such file");
    } else {
        web_follow(r, shoal_remove(r->shoal, name, &r->condition), file_removed);
    }
}

void web_route_remove_file(struct web_request *r) {
    const char *name = keep_name(r);
    if (!r->over) {
        web_check_preconditions(r, name, start_removal);
    }
}

void web_route_undo(struct web_request *r) {
    const char *name = web_file_name(r, "name");
    const struct shoal_version version = web_version(r);
    const struct shoal_change_options options = {
        .size = sizeof(options), .version = version, .if_absent = web_flag(r, "if_absent")};
    if (!r->over) {
        web_finish(r, shoal_restore(r->shoal, name, &options));
    }
}

static void transfer(struct web_request *r, bool moves) {
    const char *from = web_file_name(r, "from");
    const char *to = web_file_name(r, "to");
    const struct shoal_change_options options = {.size = sizeof(options), .if_absent = web_flag(r, "if_absent")};
    if (r->over) {
        return;
    }
    shoal_protect_sse(r->shoal, true);
    if (moves) {
        web_finish(r, shoal_move(r->shoal, from, to, &options));
    } else {
        web_finish(r, shoal_copy(r->shoal, from, to, &options));
    }
}

void web_route_copy(struct web_request *r) {
    transfer(r, false);
}

void web_route_move(struct web_request *r) {
    transfer(r, true);
}
