/* Reads and ends a pending review; see review.h.
 *
 * Each rescue or restore starts an era of revisions. The space's revision thus shows that one has happened. Nodes
 * on old copies start no era, so only the record of loss shows them. */
#include "cli/bucket/review.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/bucket/losses.h"
#include "crypto/errors.h"
#include "node/base/s3_config.h"

#define LAST_ORDINARY_ERA 1                    /* A migration from etcd may start it. */
#define ROLLBACK_ROW S3_REVIEW_ROWS "rollback" /* has `reviewed_rollback`, in decimal */

int access_review_read(struct shoal *shoal, uint64_t timeout_ms, struct access_review *out) {
    const struct shoal_key *row;
    uint64_t revision = 0, reviewed_era = LAST_ORDINARY_ERA, reviewed_rollback = 0;
    bool has_lost_rows = false;
    struct shoal_op *op = shoal_kv_list(shoal, S3_CONFIG_SPACE, S3_REVIEW_ROWS, NULL);
    if (timeout_ms > 0) {
        op = shoal_op_set_timeout(op, timeout_ms);
    }
    int status;
    while ((status = shoal_key_next(op, &row)) == 0) {
        has_lost_rows |= strcmp(row->key, S3_REVIEW_LOST_ROW) == 0;
        if (strcmp(row->key, S3_REVIEW_ERA_ROW) == 0) {
            reviewed_era = strtoull(row->value, NULL, 10);
        } else if (strcmp(row->key, ROLLBACK_ROW) == 0) {
            reviewed_rollback = strtoull(row->value, NULL, 10);
        }
    }
    if (status == SHOAL_DONE) {
        status = shoal_kv_revision(op, &revision, NULL);
    }
    shoal_op_free(op);

    const uint64_t era = revision / SHOAL_ERA_START(1);
    *out = (struct access_review){.has_space = revision > 0,
                                  .has_lost_rows = has_lost_rows,
                                  .new_era = era > reviewed_era ? era : 0,
                                  .reviewed_rollback = reviewed_rollback};
    return status < 0 && status != SHOAL_ERR_NOT_FOUND ? status : 0;
}

int access_review_find_rollback(struct shoal *shoal, uint64_t timeout_ms, struct access_review *review) {
    uint64_t stamp = 0;
    TRY(losses_rollback_stamp(shoal, timeout_ms, &stamp));
    review->new_rollback = stamp != review->reviewed_rollback ? stamp : 0;
    return 0;
}

const struct shoal_reason *access_review_reason(const struct access_review *review) {
    static const struct shoal_reason lost = {
        .name = "rules",
        .health = SHOAL_DEGRADED,
        .text = "some S3 keys or bucket policies are lost, so the S3 gateways refuse all requests for objects",
        .remedy = "see the remaining ones with 'shoal key review', set the lost ones again, and confirm with --yes"};
    static const struct shoal_reason outdated = {
        .name = "review",
        .health = SHOAL_HEALTHY,
        .text = "a rescue or a restore may have brought back removed S3 keys, or undone changes of bucket policies",
        .remedy = "check them with 'shoal key review', and confirm with --yes"};
    static const struct shoal_reason rolled_back = {
        .name = "review",
        .health = SHOAL_HEALTHY,
        .text = "nodes have run from old copies, so removed S3 keys, clients and tickets may be back, and bucket "
                "policies may be outdated",
        .remedy = "check 'shoal key review', 'shoal client ls' and 'shoal invite --list', and confirm with 'shoal key "
                  "review --yes'"};
    if (review->has_lost_rows) {
        return &lost;
    }
    if (review->new_rollback != 0) {
        return &rolled_back;
    }
    return review->new_era != 0 ? &outdated : NULL;
}

int access_review_load(struct shoal *shoal, struct access_review *out) {
    const int status = access_review_read(shoal, 0, out);
    if (status != 0) {
        cli_error("cannot read the S3 configuration: %s", err_text(status));
    }
    return cli_exit_of(status);
}

static int store_unless_zero(struct shoal *shoal, const char *row, uint64_t number) {
    char text[sizeof("18446744073709551615")];
    if (number == 0) {
        return CLI_DONE;
    }
    (void)snprintf(text, sizeof(text), "%" PRIu64, number);
    return cli_finish(shoal_kv_put(shoal, S3_CONFIG_SPACE, row, text, strlen(text), NULL));
}

int access_review_accept(struct shoal *shoal) {
    struct access_review review;
    TRY(access_review_load(shoal, &review));
    if (review.has_lost_rows) {
        TRY(cli_finish(shoal_kv_remove(shoal, S3_CONFIG_SPACE, S3_REVIEW_LOST_ROW, NULL)));
        TRY(access_review_load(shoal, &review)); /* That may have been the first change in the repair's era. */
    }
    TRY(store_unless_zero(shoal, S3_REVIEW_ERA_ROW, review.new_era));
    /* An arc without a quorum must not keep the gateways closed. The reminder then stays. */
    (void)access_review_find_rollback(shoal, 0, &review);
    return store_unless_zero(shoal, ROLLBACK_ROW, review.new_rollback);
}

static int find_owned_bucket(struct shoal *shoal, bool *ret_found) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(shoal, NULL);
    int status;
    do {
        status = shoal_bucket_next(op, &bucket);
    } while (status == 0 && bucket->record.owner[0] == '\0');
    *ret_found = status == 0;
    return cli_end_lookup(op, status);
}

int access_review_detect_loss(struct shoal *shoal) {
    struct access_review review;
    bool has_owner;
    TRY(access_review_load(shoal, &review));
    if (review.has_space) {
        return CLI_DONE;
    }
    TRY(find_owned_bucket(shoal, &has_owner));
    TRY(access_review_load(shoal, &review)); /* Another node may have created its key and bucket meanwhile. */
    if (review.has_space || !has_owner) {
        return CLI_DONE;
    }
    return cli_finish(shoal_kv_put(shoal, S3_CONFIG_SPACE, S3_REVIEW_LOST_ROW, "", 0, NULL));
}

void access_review_print_advice(const char *dir_option) {
    printf("A removed S3 key or share link may now work again, and a bucket policy may be outdated or gone.\n"
           "If you use them, check the running swarm with 'shoal key review%s'.\n",
           dir_option);
}
