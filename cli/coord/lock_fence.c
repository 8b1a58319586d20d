/* Refuses a --fence token that its lock has never issued. If that cannot be determined, the command continues. */
#include "cli/coord/lock_fence.h"

#include <stdio.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/parse.h"
#include "crypto/errors.h"

#define TIMEOUT_MS 2000

static int run_step(struct shoal *s, const char *space, struct shoal_step step, uint64_t *ret_revision) {
    const struct shoal_txn_result *result;
    struct shoal_op *op = shoal_op_set_timeout(shoal_txn(s, space, &step, 1, NULL), TIMEOUT_MS);
    int rc = shoal_txn_result(op, &result);
    *ret_revision = rc == 0 ? result->revision : 0;
    shoal_op_free(op);
    return rc;
}

/* Reads an upper bound for the tokens that the lock has issued. Tokens are revisions of the lock's space, but a lock
 * that is not in use has no space. In that case a lease is granted to learn the revision of its group, and the lease
 * and the space are removed again. */
static int read_revision(struct shoal *s, const char *space, uint64_t *ret_revision) {
    uint64_t ignored;
    TRY(run_step(s, space, (struct shoal_step){.kind = SHOAL_STEP_GET, .prefix = true, .number = 1}, ret_revision));
    if (*ret_revision != 0) {
        return 0;
    }
    TRY(run_step(s, space, (struct shoal_step){.kind = SHOAL_STEP_GRANT, .number = SHOAL_TTL_MIN_MS}, ret_revision));
    const struct shoal_step revoke = {.kind = SHOAL_STEP_REVOKE, .number = *ret_revision};
    if (run_step(s, space, revoke, &ignored) == 0) {
        (void)shoal_finish(shoal_op_set_timeout(shoal_space_remove(s, space, false), TIMEOUT_MS));
    }
    return 0;
}

int lock_fence_verify(struct cli_args *args, const char *text) {
    char space[SHOAL_SPACE_NAME_MAX + 1];
    uint64_t token = 0, revision = 0;
    struct shoal *s;
    if (!text) {
        return CLI_END;
    }

    const char *colon = strrchr(text, ':');
    if (!colon) {
        return CLI_END;
    }
    if (parse_count(colon + 1, 1, INT64_MAX, &token) != 0) {
        return CLI_END;
    }
    if (cli_connect(args, &(const struct cli_connect_params){.lazy = true, .quiet = true}, -1, &s) != CLI_DONE) {
        return CLI_END;
    }

    (void)snprintf(space, sizeof(space), "lock/%.*s", (int)(colon - text), text);
    int rc = read_revision(s, space, &revision);
    shoal_close(s);
    if (rc != 0) {
        return CLI_END;
    }
    if (token <= revision) {
        return CLI_END;
    }
    cli_error("%s: --fence %s: the lock never issued this token; use the one that 'shoal lock' provides",
              args->command->name, text);
    args->exit = CLI_FAILED;
    return CLI_STOP;
}
