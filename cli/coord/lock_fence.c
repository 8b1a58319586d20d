#include "cli/coord/lock_fence.h"

#include <stdio.h>
#include <string.h>

#include "cli/lock.h"
#include "cli/term/parse.h"
#include "cli/spaces.h"

#define TIMEOUT_MS 2000

/* Tokens are revisions. An unused lock has no space, so a brief lease reveals the revision of its group. */
static int read_revision(struct local *l, const char *space, uint64_t *ret_revision) {
    struct space_step step = {.when = SPACE_THEN, .kind = SPACE_GET, .keys.span = SPACE_PREFIX, .number = 1};
    struct space_answer a = {0};
    struct rows_reader rows;
    int rc = spaces_ask(l, space, &step, 1, &a, &rows);
    *ret_revision = a.revision;
    if (rc != 0 || a.revision != 0) {
        return rc;
    }
    step.kind = SPACE_GRANT;
    step.number = LEASE_LEAST_MS;
    rc = spaces_ask(l, space, &step, 1, &a, &rows);
    *ret_revision = a.revision;
    step.kind = SPACE_RELEASE;
    step.number = a.revision;
    if (rc == 0 && spaces_ask(l, space, &step, 1, &a, &rows) == 0) {
        spaces_remove_unused(l, space);
    }
    return rc;
}

int lock_fence_verify(struct cli_args *args, const char *text) {
    const char *colon = text ? strrchr(text, ':') : NULL;
    char space[SPACE_NAME_MAX + 1];
    uint64_t token = 0, revision = 0;
    struct local l;
    if (!colon || parse_count(colon + 1, 1, INT64_MAX, &token) != 0) {
        return CLI_END;
    }
    (void)snprintf(space, sizeof(space), LOCK_SPACES "%.*s", (int)(colon - text), text);
    int rc = local_open(&l, args->command->name, args->dir, -1);
    l.patience_ms = TIMEOUT_MS;
    rc = rc ? rc : read_revision(&l, space, &revision);
    local_close(&l);
    if (rc != 0 || token <= revision) {
        return CLI_END;
    }
    cli_error("%s: --fence %s: the lock never issued this token; use the one that 'shoal lock' provides",
              args->command->name, text);
    args->exit = CLI_FAILED;
    return CLI_STOP;
}
