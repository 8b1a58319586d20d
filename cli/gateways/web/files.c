/* The routes of listings, versions, removal, copies and moves. */
#include "cli/tree/list/file_json.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/preconditions.h"
#include "cli/gateways/web/s3_user.h"
#include "cli/lib/shoal_encryption.h"

#define SCANNED_MAX 5000 /* names that one page of old versions examines */

/* ---- folders ---------------------------------------------------------------------------------------------------- */

enum web_listed { LISTED_CURRENT, LISTED_REMOVED, LISTED_REPLACED };

/* A page has at most one entry for each name. The listing has a name's current version first, and then its old ones. */
struct web_listing {
    uint64_t limit, scanned;
    enum web_listed kind;
    bool takes_markers;
    bool awaits_old;    /* the next old version of the last name is its entry */
    uint64_t marked_ms; /* the date of the last delete marker, which has ended the version that follows it */
    char last[SHOAL_FILE_KEY_MAX + 1]; /* the key of the last name */
};

/* The time for which a bucket keeps an old version follows from these members. */
static void put_ending(struct json_writer *json, const struct shoal_file *file) {
    if (file->is_old) {
        JSON_PUT(json, json_or_null(file->ended_ms != 0, json_time("ended", file->ended_ms)),
                 json_bool("history", file->is_automatic), json_bool("versioned", file->is_versioned));
    }
}

static void put_entry(struct json_writer *json, const struct shoal_file *file, bool versions) {
    char mode[FILE_MODE_SIZE], changed[FORMAT_TIME_MAX];
    json_open_object(json, NULL);
    file_json_entry(json, file, file->is_folder, versions);
    if (!file->is_folder && file_source(&file->attributes, mode, changed)) {
        JSON_PUT(json, json_text("changed", changed));
    }
    put_ending(json, file);
    json_close(json);
}

static void put_removed(struct web_request *r, const struct web_listing *listing, const struct shoal_file *file) {
    const uint64_t removed_ms = r->s3 ? listing->marked_ms : file->ended_ms; /* S3's view has no end times */
    json_open_object(&r->json, NULL);
    file_json_entry(&r->json, file, false, false);
    JSON_PUT(&r->json, json_or_null(removed_ms != 0, json_time("removed", removed_ms)));
    put_ending(&r->json, file);
    json_close(&r->json);
}

/* Returns false if the page is full. */
static bool take_entry(struct web_request *r, struct web_listing *listing, const struct shoal_file *file) {
    if (file->is_marker) {
        listing->marked_ms = file->modified_ms;
    }
    if ((file->is_marker && !listing->takes_markers) || !web_s3_may_list(r, file)) {
        return true;
    }
    if (listing->kind != LISTED_CURRENT && strcmp(file->key, listing->last) == 0) {
        if (listing->awaits_old) {
            put_entry(&r->json, file, false);
        }
        listing->awaits_old = false;
        return true;
    }
    if (json_count(&r->json) == listing->limit || listing->scanned == SCANNED_MAX) {
        return false;
    }

    const bool exists = !file->is_old && !file->is_marker;
    listing->scanned++;
    listing->awaits_old = listing->kind == LISTED_REPLACED && exists;
    (void)snprintf(listing->last, sizeof(listing->last), "%s", file->key);
    if (listing->kind == LISTED_CURRENT) {
        put_entry(&r->json, file, false);
    } else if (listing->kind == LISTED_REMOVED && !exists) {
        put_removed(r, listing, file);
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

static enum web_listed read_listed(struct web_request *r) {
    const bool removed = web_flag(r, "removed"), replaced = web_flag(r, "replaced");
    if (removed && replaced) {
        web_fail(r, SHOAL_ERR_INVALID, "give either 'removed' or 'replaced'");
    }
    if (removed) {
        return LISTED_REMOVED;
    }
    return replaced ? LISTED_REPLACED : LISTED_CURRENT;
}

void web_route_files(struct web_request *r) {
    struct web_listing *listing = web_new_state(r, sizeof(*listing));
    struct shoal_list_options options = {.size = sizeof(options), .after = web_text(r, "after", "")};
    const char *prefix = web_text(r, "prefix", "");
    const bool recursive = web_flag(r, "recursive");
    listing->limit = web_count(r, "limit", WEB_PAGE_DEFAULT, 1, WEB_PAGE_MAX);
    listing->kind = read_listed(r);
    listing->takes_markers = web_flag(r, "markers");
    if (r->over) {
        return;
    }

    if (listing->kind == LISTED_CURRENT) {
        options.folders = !recursive;
        options.page_size = (uint32_t)listing->limit + 1;
    } else {
        options.old_versions = true;
    }
    (void)snprintf(listing->last, sizeof(listing->last), "%s", options.after);
    json_open_array(&r->json, "files");
    web_follow(r, web_s3_list(r, prefix, &options), entries_arrived);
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

/* The swarm finds only an old version or a marker this way, so no concurrent undo can cost the current file. */
void web_route_erase_version(struct web_request *r) {
    const char *name = web_file_name(r, "name");
    const struct shoal_change_options options = {.size = sizeof(options), .version = web_version(r)};
    if (!web_version_is_set(&options.version)) { /* That would remove the file. */
        web_fail(r, SHOAL_ERR_NOT_FOUND, "there is no such version");
    }
    if (!r->over) {
        web_finish(r, shoal_remove(r->shoal, name, &options));
    }
}

static void transfer(struct web_request *r, bool moves) {
    const char *from = web_file_name(r, "from");
    const char *to = web_new_file_name(r, "to");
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
