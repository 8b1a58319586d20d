/* The errors that clients get. Those that do not begin with "shoal:" have etcd's code and text, because clients match
 * both. */
#ifndef SHOAL_ETCD_ERRORS_H
#define SHOAL_ETCD_ERRORS_H

#include "cli/gateways/etcd/grpc/server.h"

#define ETCD_ERRORS(X)                                                                                                 \
    X(EMPTY_KEY, INVALID_ARGUMENT, "etcdserver: key is not provided")                                                  \
    X(KEY_NOT_FOUND, INVALID_ARGUMENT, "etcdserver: key not found")                                                    \
    X(VALUE_PROVIDED, INVALID_ARGUMENT, "etcdserver: value is provided")                                               \
    X(LEASE_PROVIDED, INVALID_ARGUMENT, "etcdserver: lease is provided")                                               \
    X(TOO_MANY_OPS, INVALID_ARGUMENT, "etcdserver: too many operations in txn request")                                \
    X(DUPLICATE_KEY, INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request")                               \
    X(INVALID_SORT, INVALID_ARGUMENT, "etcdserver: invalid sort option")                                               \
    X(TOO_LARGE, INVALID_ARGUMENT, "etcdserver: request is too large")                                                 \
    X(COMPACTED, OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted")                               \
    X(FUTURE_REVISION, OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision")                       \
    X(NO_SPACE, RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded")                                       \
    X(TOO_MANY_REQUESTS, RESOURCE_EXHAUSTED, "etcdserver: too many requests")                                          \
    X(LEASE_NOT_FOUND, NOT_FOUND, "etcdserver: requested lease not found")                                             \
    X(LEASE_EXISTS, FAILED_PRECONDITION, "etcdserver: lease already exists")                                           \
    X(TTL_TOO_LARGE, OUT_OF_RANGE, "etcdserver: too large lease TTL")                                                  \
    X(DENIED, PERMISSION_DENIED, "etcdserver: permission denied")                                                      \
    X(NO_LEADER, UNAVAILABLE, "etcdserver: no leader")                                                                 \
    X(TIMEOUT, UNAVAILABLE, "etcdserver: request timed out")                                                           \
    X(AUTH_NOT_ENABLED, FAILED_PRECONDITION, "etcdserver: authentication is not enabled")                              \
    X(NO_ROOT_USER, FAILED_PRECONDITION, "etcdserver: root user does not exist")                                       \
    X(USER_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: user name not found")                                          \
    X(ROLE_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: role name not found")                                          \
    X(MEMBER_NOT_FOUND, NOT_FOUND, "etcdserver: member not found")                                                     \
    X(NOT_LEARNER, FAILED_PRECONDITION, "etcdserver: can only promote a learner member")                               \
    X(BAD_TRANSFEREE, FAILED_PRECONDITION, "etcdserver: bad leader transferee")                                        \
    X(SESSION_EXPIRED, UNKNOWN, "mutex: session is expired")                                                           \
    X(NOT_ELECTED, UNKNOWN, "election: not leader")                                                                    \
    X(NOBODY_ELECTED, UNKNOWN, "election: no leader")                                                                  \
    X(LEADER_KEY_MISSING, UNKNOWN, "\"leader\" field must be provided")                                                \
    X(UNKNOWN_SERVICE, NOT_FOUND, "unknown service")                                                                   \
    X(NAME_TOO_LONG, INVALID_ARGUMENT, "shoal: a lock's name has at most 300 bytes of text, or 140 other bytes")       \
    X(CUT_OFF, UNAVAILABLE, "shoal: the gateway cannot reach its space; retry, or use another gateway")                \
    X(EDGE_TOO_LARGE, RESOURCE_EXHAUSTED, "shoal: over 500 long keys begin like a bound; delete them in batches")      \
    X(ALARM_CHANGE, UNIMPLEMENTED, "shoal: the gateway has no alarms to activate")                                     \
    X(AUTH_CHANGE, UNIMPLEMENTED, "shoal: the gateway has no users or roles; limit its clients with --client-ca")      \
    X(MEMBER_CHANGE, UNIMPLEMENTED, "shoal: the members are equal gateways; start or stop 'shoal etcd' instead")       \
    X(NO_HASH, UNIMPLEMENTED, "shoal: a gateway has no replica to hash; 'shoal status' reports corruption")            \
    X(NO_SNAPSHOT, UNIMPLEMENTED, "shoal: the gateway has no database file; use 'shoal backup --space'")               \
    X(NO_DOWNGRADE, UNIMPLEMENTED, "shoal: the gateway has no storage version; see 'shoal upgrade'")                   \
    X(RESPONSE_TOO_LARGE, RESOURCE_EXHAUSTED, "shoal: the keys and values exceed 256 MiB; read them with a limit")     \
    X(OVERTAKEN, UNAVAILABLE, "shoal: a compaction has overtaken the request; retry it")                               \
    X(PARTS_MISSING, DATA_LOSS, "shoal: hidden parts of a large value were deleted from the space; put the key again") \
    X(OVER_LIMIT, RESOURCE_EXHAUSTED, "shoal: the request exceeds a limit")                                            \
    X(INTERNAL, INTERNAL, "shoal: the request has failed")

enum etcd_error {
    ETCD_OK,
#define ETCD_ERROR_ENUM(name, code, text) ETCD_##name,
    ETCD_ERRORS(ETCD_ERROR_ENUM)
#undef ETCD_ERROR_ENUM
        ETCD_ERROR_COUNT
};

struct etcd_error_info {
    const char *name;
    enum grpc_code code;
    const char *text;
};
const struct etcd_error_info *etcd_error_info(enum etcd_error error);
/* The error for a status of libshoal, in a place where that has no particular meaning. */
enum etcd_error etcd_error_of(int status);
/* Whether the same request may succeed later without an operator. */
bool etcd_error_is_transient(enum etcd_error error);

#endif
