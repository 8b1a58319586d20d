/* Checks that a snapshot can fit into a swarm. Shared content, coding and compression may need far less than the size
 * of the files, so only a lower bound causes a refusal. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/format/blocks.h"
#include "cli/backup/format/digest_map.h"
#include "cli/backup/restore/load.h"
#include "cli/backup/format/saved_bucket.h"
#include "cli/backup/format/selection.h"
#include "cli/term/format.h"
#include "crypto/check.h"

#define UNCHECKED_BYTES_MAX 1048576 /* A smaller restore reaches its error as soon as the check would. */

struct lower_bound {
    const struct load_params *params;
    uint32_t shards; /* that hold the content of a coded chunk */
    struct digest_map seen;
    uint64_t bytes;
};

static struct shoal_storage_policy policy_of(struct catalog *catalog, const char *name) {
    char bucket[FULL_NAME_SIZE];
    struct bucket_description saved = {0};
    bucket[strcspn(selection_full_name(name, bucket), "/")] = '\0';
    char *key = catalog_key("bucket", bucket, NULL);
    json_t *value = catalog_get_value(catalog, key);
    if (value) {
        CHECK(saved_bucket_decode(value, &saved));
    }
    json_decref(value);
    free(key);
    return saved.storage;
}

static void add_version(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct lower_bound *bound = ctx;
    const struct shoal_storage_policy policy = policy_of(bound->params->catalog, name);
    (void)is_current;
    if (policy.compression != SHOAL_COMPRESS_NONE) {
        return;
    }

    for (size_t i = 0; i < json_array_size(version->blocks); i++) {
        const json_t *id = json_array_get(version->blocks, i);
        char fault[BLOCK_FAULT_SIZE];
        struct digest digest;
        size_t size = 0;
        if (!record_get_digest(id, &digest)) {
            continue;
        }
        uint64_t *uses = digest_map_at(&bound->seen, &digest);
        *uses += 1;
        if (*uses == 1 && block_measure(bound->params->archive, id, false, &size, fault)) {
            bound->bytes += policy.storage_class == SHOAL_CLASS_CODED ? size / bound->shards : size;
        }
    }
}

static int compare_with_free_space(const struct load_params *params, const struct shoal_swarm *swarm) {
    char needed[FORMAT_SIZE_MAX], usable[FORMAT_SIZE_MAX];
    struct lower_bound least = {.params = params, .shards = swarm->replicas / 2 + 1};
    struct catalog_totals totals;
    catalog_count(params->catalog, &totals);
    if (totals.bytes + totals.old_bytes <= swarm->usable) {
        return CLI_DONE;
    }

    catalog_each_version(params->catalog, add_version, &least);
    digest_map_clear(&least.seen);
    const bool may_fit = least.bytes <= swarm->usable;
    format_size(may_fit ? totals.bytes + totals.old_bytes : least.bytes, needed);
    format_size(swarm->usable, usable);
    if (may_fit) {
        cli_warning("the snapshot has %s, and the swarm has space for %s; it fits only if shared content, "
                    "coding or compression save enough",
                    needed, usable);
        return CLI_DONE;
    }
    cli_error("the snapshot needs at least %s, but the swarm has space for %s, until the disk of node %u is full; "
              "enlarge it or add nodes, or use --force to try anyway. Nothing was changed",
              needed, usable, swarm->first_full);
    return CLI_FAILED;
}

int load_check_space(const struct load_params *params) {
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(params->shoal, true);
    const int status = shoal_status_result(op, &swarm);
    int rc;
    if (status == 0) {
        rc = compare_with_free_space(params, swarm);
    } else {
        rc = cli_report(op, status);
    }
    shoal_op_free(op);
    return rc;
}

/* ---- a swarm that has some of the files ---- */

struct missing_content {
    const char *folder;
    bool with_old_versions;
    atomic_uint_fast64_t bytes;
};

/* A name that exists is taken to have its old versions. */
static int add_missing(void *ctx, struct shoal *shoal, const struct catalog_item *item) {
    struct missing_content *missing = ctx;
    char full[FULL_NAME_SIZE], name[2 * FULL_NAME_SIZE];
    const json_t *versions = json_object_get(item->value, "versions");
    const struct shoal_file *file;
    (void)snprintf(name, sizeof(name), "%s%s", missing->folder, selection_full_name(item->name, full));
    struct shoal_op *op = shoal_stat(shoal, name, NULL);
    const bool exists = shoal_file_info(op, &file) == 0;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        struct saved_version saved;
        CHECK(catalog_get_version(json_array_get(versions, i), &saved));
        bool is_missing = missing->with_old_versions && !exists;
        if (json_array_get(versions, i) == catalog_current_version(item->value)) {
            is_missing = !exists || !saved_version_matches(&saved, file);
        }
        missing->bytes += is_missing ? saved.data_size : 0;
    }
    shoal_op_free(op);
    return CLI_DONE;
}

/* A login with a prefix may not read the status. */
static uint64_t find_usable(const struct cli_args *args) {
    const struct shoal_swarm *swarm;
    struct shoal *shoal;
    if (cli_connect(args, &(const struct cli_connect_params){.quiet = true}, -1, &shoal) != CLI_DONE) {
        return SHOAL_USABLE_UNKNOWN;
    }
    struct shoal_op *op = shoal_status_get(shoal, true);
    const uint64_t usable = shoal_status_result(op, &swarm) == 0 ? swarm->usable : SHOAL_USABLE_UNKNOWN;
    shoal_op_free(op);
    shoal_close(shoal);
    return usable;
}

void load_warn_of_space(const struct cli_args *args, struct catalog *catalog, const char *folder,
                        bool with_old_versions) {
    char needed_text[FORMAT_SIZE_MAX], usable_text[FORMAT_SIZE_MAX];
    struct missing_content missing = {.folder = folder, .with_old_versions = with_old_versions};
    struct catalog_work work = {.args = args, .workers_max = PARTIAL_WORKERS, .work = add_missing, .ctx = &missing};
    struct catalog_totals totals;
    catalog_count(catalog, &totals);
    const uint64_t bytes_max = totals.bytes + (with_old_versions ? totals.old_bytes : 0);
    if (bytes_max <= UNCHECKED_BYTES_MAX) {
        return;
    }
    const uint64_t usable = find_usable(args);
    if (bytes_max <= usable) {
        return;
    }

    (void)catalog_each_item(catalog, CATALOG_KIND("file"), &work);
    if (missing.bytes > usable) {
        format_size(missing.bytes, needed_text);
        format_size(usable, usable_text);
        cli_warning("the swarm lacks %s of these files, and has space for %s; if it fills up, other puts fail too, so "
                    "enlarge it or add nodes",
                    needed_text, usable_text);
    }
}
