/*
 * The error codes of the whole program. They are in the lowest folder so that every other folder may include them.
 * Functions return 0 or one of these. Callers add context ("put docs/a.txt: chunk 17: ...") on the way out, in a buffer
 * that they own.
 */
#ifndef SHOAL_ERRORS_H
#define SHOAL_ERRORS_H

/* X(code, name, sentence) */
#define ERR_TABLE(X)                                                                     \
    X(-1, INVALID, "invalid input")                                                      \
    X(-2, NOMEM, "out of memory")                                                        \
    X(-3, IO, "input/output error")                                                      \
    X(-4, NOT_FOUND, "not found")                                                        \
    X(-5, EXISTS, "already exists")                                                      \
    X(-6, PRECONDITION, "precondition failed")                                           \
    X(-7, UNAVAILABLE, "unavailable: no quorum responded before the timeout")            \
    X(-8, NOT_LEADER, "this replica is not the leader")                                  \
    X(-9, MOVED, "the group is served elsewhere")                                        \
    X(-10, BUSY, "overloaded: too many requests are queued; retry later")                \
    X(-11, TOO_LARGE, "too large")                                                       \
    X(-12, TIMEOUT, "timed out")                                                         \
    X(-13, CLOSED, "the connection was closed")                                          \
    X(-14, AUTH, "authentication failed")                                                \
    X(-15, REFUSED, "refused")                                                           \
    X(-16, EXPIRED, "expired")                                                           \
    X(-17, USED_UP, "used up")                                                           \
    X(-18, CORRUPT, "corrupt data: it does not match its digest")                        \
    X(-19, NO_SPACE, "disk full: no space left")                                         \
    X(-20, ABORTED, "aborted")                                                           \
    X(-21, PROTOCOL, "protocol violation by the peer")                                   \
    X(-22, IN_USE, "already in use")                                                     \
    X(-23, VERSION, "written by an incompatible version")                                \
    X(-24, UNREACHABLE, "unreachable")                                                   \
    X(-25, STALE, "stale: superseded by a newer change")                                 \
    X(-26, DAMAGED, "corrupt data: it differs from the data that was written")           \
    X(-27, NO_FILES, "too many open files")                                              \
    X(-28, NOT_THERE, "the node is unreachable at its advertised address")               \
    X(-29, FULL, "quota or size limit reached")                                          \
    X(-30, UNSURE, "outcome unknown: the change may have been applied, or may still be") \
    X(-31, DENIED, "permission denied")                                                  \
    X(-32, LOCKED, "protected by an object lock")                                        \
    X(-33, NO_BUCKET, "no such bucket")                                                  \
    X(-34, LAYOUT, "the bucket's layout does not allow this")                            \
    X(-35, ENCRYPTED, "the bucket's encryption does not allow this")

enum shoal_error {
    ERR_NONE = 0,
#define ERR_ENUM(code, name, sentence) ERR_##name = (code),
    ERR_TABLE(ERR_ENUM)
#undef ERR_ENUM
};

/* Returns the error of a call to the caller. A function that owns something uses `goto done` instead. */
#define TRY(call)                  \
    do {                           \
        const int try_rc = (call); \
        if (try_rc != 0) {         \
            return try_rc;         \
        }                          \
    } while (0)

/* The sentence for an error code; "ok" for 0, "unknown error" for a code outside the table. Never NULL. */
const char *err_text(int code);
/* The short name ("NOT_FOUND"), for traces and JSON. Never NULL. */
const char *err_name(int code);
/* Returns 1 if `code` is 0 or in the table. A status from a peer must pass this check before it is used. */
int err_known(int code);

#endif
