/* Checks that a snapshot can fit into a swarm. Shared content, coding and compression may need far less than the size
 * of the files, so only a lower bound causes a refusal. */
#include <stdlib.h>
#include <string.h>

#include "cli/backup/blocks.h"
#include "cli/backup/digest_map.h"
#include "cli/backup/load.h"
#include "cli/backup/saved_bucket.h"
#include "cli/backup/selection.h"
#include "cli/term/format.h"
#include "crypto/check.h"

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
