#include "cli/gateways/etcd/errors_internal.h"
#include "cli/lib/shoal.h"
#include "crypto/check.h"

const struct etcd_error_info *etcd_error_info(enum etcd_error error) {
    static const struct etcd_error_info infos[] = {{"OK", GRPC_OK, NULL},
#define ETCD_ERROR_ROW(name, code, text) {#name, GRPC_##code, text},
                                                   ETCD_ERRORS(ETCD_ERROR_ROW)
#undef ETCD_ERROR_ROW
    };
    CHECK(error < ETCD_ERROR_COUNT);
    return &infos[error];
}

/* A timeout leaves open whether a change was applied. "No leader" promises that it was not. */
enum etcd_error etcd_error_of(int status) {
    switch (status) {
    case SHOAL_ERR_UNREACHABLE:
        return ETCD_NO_LEADER;
    case SHOAL_ERR_UNSURE:
        return ETCD_TIMEOUT;
    case SHOAL_ERR_EXPIRED:
        return ETCD_LEASE_NOT_FOUND;
    case SHOAL_ERR_FULL:
    case SHOAL_ERR_NO_SPACE:
        return ETCD_NO_SPACE;
    case SHOAL_ERR_TOO_LARGE:
        return ETCD_OVER_LIMIT;
    case SHOAL_ERR_AUTH:
    case SHOAL_ERR_DENIED:
        return ETCD_DENIED;
    default:
        return shoal_status_is_transient(status) ? ETCD_TIMEOUT : ETCD_INTERNAL;
    }
}

bool etcd_error_is_transient(enum etcd_error error) {
    return etcd_error_info(error)->code == GRPC_UNAVAILABLE || error == ETCD_TOO_MANY_REQUESTS;
}
