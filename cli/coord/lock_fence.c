/* Refuses a --fence token that its lock has never issued. If that cannot be determined, the command continues. */
#include "cli/coord/lock_fence.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/term/connect.h"
#include "cli/term/parse.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

#define TIMEOUT_MS 2000
#define SWARM_VARIABLE "SHOAL_FENCE_SWARM"
#define SWARM_TEXT_SIZE HEX_SIZE(sizeof(struct shoal_digest))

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

/* A login contains the id, and a local node knows it, so this sends nothing over the network. */
static int read_swarm(struct shoal *s, char out[SWARM_TEXT_SIZE]) {
    struct shoal_digest id;
    TRY(shoal_swarm_id(s, &id));
    hex_encode(id.bytes, sizeof(id.bytes), out);
    return 0;
}

void lock_fence_export_swarm(struct shoal *s) {
    char swarm[SWARM_TEXT_SIZE];
    (void)unsetenv(SWARM_VARIABLE); /* of an outer lock */
    if (read_swarm(s, swarm) == 0) {
        (void)setenv(SWARM_VARIABLE, swarm, 1);
    }
}

static bool is_of_other_swarm(struct shoal *s, const char *text) {
    const char *lock = getenv("SHOAL_LOCK"), *token = getenv("SHOAL_FENCE"), *issuer = getenv(SWARM_VARIABLE);
    char held[2 * SHOAL_SPACE_NAME_MAX], swarm[SWARM_TEXT_SIZE];
    if (!lock || !token || !issuer) {
        return false;
    }
    (void)snprintf(held, sizeof(held), "%s:%s", lock, token);
    if (strcmp(held, text) != 0) {
        return false;
    }
    return read_swarm(s, swarm) == 0 && strcmp(swarm, issuer) != 0;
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

    if (is_of_other_swarm(s, text)) {
        shoal_close(s);
        cli_error(
            "%s: --fence %s: the lock is held in another swarm; give this command the same -d or -s as 'shoal lock'",
            args->command->name, text);
        args->exit = CLI_FAILED;
        return CLI_STOP;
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
