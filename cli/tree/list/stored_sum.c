/* Adds up the space that files take on the nodes' disks, with several requests in flight. */
#include "cli/tree/list/stored_sum.h"

#include <stdio.h>

#include "cli/term/command.h"
#include "cli/term/connect.h"
#include "crypto/errors.h"

static int collect(struct stored_sum *s, struct shoal_op **op) {
    uint64_t bytes = 0;
    bool partial = false;
    if (!*op) {
        return CLI_DONE;
    }

    const int rc = shoal_stored_size_result(*op, &bytes, &partial);
    const int exit_code = cli_end_lookup(*op, rc);
    *op = NULL;
    s->bytes += bytes;
    if (partial && !s->warned) {
        cli_warning("a node did not respond, so the stored sizes leave out its disk; see 'shoal status'");
        s->warned = true;
    }
    return exit_code;
}

int stored_sum_add(struct stored_sum *s, const struct shoal_file *file) {
    struct shoal_op **op = &s->ops[s->next % STORED_SUM_WINDOW];
    s->next++;
    TRY(collect(s, op));
    if (file->size == 0) {
        return CLI_DONE;
    }
    *op = shoal_stored_size(s->shoal, file->name, &file->version);
    if (!*op) {
        return cli_report(NULL, SHOAL_ERR_NOMEM);
    }
    return CLI_DONE;
}

int stored_sum_take(struct stored_sum *s, uint64_t *ret_bytes) {
    for (unsigned i = 0; i < STORED_SUM_WINDOW; i++) {
        TRY(collect(s, &s->ops[i]));
    }
    *ret_bytes = s->bytes;
    s->bytes = 0;
    return CLI_DONE;
}

int stored_sum_of_bucket(struct shoal *shoal, const char *bucket, uint64_t *ret_bytes) {
    struct stored_sum sum = {.shoal = shoal};
    char prefix[SHOAL_BUCKET_MAX + 2];
    const struct shoal_file *file;
    int rc = 0, exit_code = CLI_DONE;
    (void)snprintf(prefix, sizeof(prefix), "%s/", bucket);
    struct shoal_op *op = shoal_list(shoal, prefix, NULL);
    while (exit_code == CLI_DONE && (rc = shoal_file_next(op, &file)) == 0) {
        exit_code = stored_sum_add(&sum, file);
    }
    if (exit_code == CLI_DONE) {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    TRY(exit_code);
    return stored_sum_take(&sum, ret_bytes);
}
