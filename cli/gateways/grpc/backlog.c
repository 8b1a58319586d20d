/* Sums the bytes that wait for clients, and orders them by the time for which they have stalled. */
#include "cli/gateways/grpc/internal.h"

void grpc_backlog_set(struct grpc_budget *budget, struct grpc_backlog *backlog, size_t bytes, uint64_t now_ms) {
    const bool shrinks = bytes < backlog->bytes;
    if (shrinks) {
        TAILQ_REMOVE(&budget->backlogs, backlog, link);
    }
    if (bytes > 0 && (shrinks || backlog->bytes == 0)) {
        TAILQ_INSERT_TAIL(&budget->backlogs, backlog, link);
        backlog->since_ms = now_ms;
    }
    budget->bytes = budget->bytes - backlog->bytes + bytes;
    backlog->bytes = bytes;
}
