/* Sums the bytes that wait for clients, and orders them by the time for which they have stalled. */
#include "cli/gateways/etcd/grpc/internal.h"

void grpc_charge_set(struct grpc_budget *budget, struct grpc_charge *charge, size_t bytes, uint64_t now_ms) {
    const bool shrinks = bytes < charge->bytes;
    if (shrinks) {
        TAILQ_REMOVE(&budget->charges, charge, link);
    }
    if (bytes > 0 && (shrinks || charge->bytes == 0)) {
        TAILQ_INSERT_TAIL(&budget->charges, charge, link);
        charge->since_ms = now_ms;
    }
    budget->bytes = budget->bytes - charge->bytes + bytes;
    charge->bytes = bytes;
}
