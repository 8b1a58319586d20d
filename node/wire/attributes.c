/* A file's attributes: their schemas, and the rules of object lock. */
#include "node/wire/attributes.h"

static const struct field fields[] = {F_UINT(struct attributes, mode), F_UINT(struct attributes, changed_ns),
                                      F_BYTES(struct attributes, user, user_size, ATTRIBUTES_USER_MAX)};

bool attributes_are_known(const struct attributes *a) {
    return a->mode != 0 || a->changed_ns != 0 || a->user_size > 0;
}

const struct schema attributes_schema = {SCHEMA(struct attributes, fields)};

/* ---- object lock ---- */

bool object_lock_is_set(const struct object_lock *lock) {
    return lock->retention != RETENTION_NONE || lock->legal_hold;
}

static bool retention_holds(const struct object_lock *lock, uint64_t now_ms, bool bypass) {
    return now_ms < lock->until_ms && !(bypass && lock->retention == RETENTION_GOVERNANCE);
}

bool object_lock_protects(const struct object_lock *lock, uint64_t now_ms, bool bypass) {
    return lock->legal_hold || retention_holds(lock, now_ms, bypass);
}

bool object_lock_allows(const struct object_lock *lock, const struct object_lock *next, uint64_t now_ms, bool bypass) {
    bool extends = next->retention == lock->retention && next->until_ms >= lock->until_ms;
    return extends || !retention_holds(lock, now_ms, bypass);
}

static bool lock_valid(const void *value) {
    const struct object_lock *lock = value;
    return (lock->retention == RETENTION_NONE) == (lock->until_ms == 0);
}

static const struct field lock_fields[] = {F_RANGE(struct object_lock, retention, 0, RETENTION_COMPLIANCE),
                                           F_UINT(struct object_lock, until_ms),
                                           F_BOOL(struct object_lock, legal_hold)};
static const struct schema lock_schema = {SCHEMA(struct object_lock, lock_fields), .valid = lock_valid};

/* ---- the system part ---- */

static const struct field system_fields[] = {F_RANGE(struct system_part, flags, 0, SYSTEM_FLAGS),
                                             F_BYTES(struct system_part, summary, summary_size, SYSTEM_SUMMARY_MAX),
                                             F_BYTES(struct system_part, details, details_size, SYSTEM_DETAILS_MAX),
                                             F_UINT(struct system_part, revision),
                                             F_PART(struct system_part, lock, lock_schema)};
const struct schema system_schema = {SCHEMA(struct system_part, system_fields)};

bool system_is_blank(const struct system_part *s) {
    return schema_is_blank(&system_schema, s);
}

static const struct field update_fields[] = {
    F_RANGE(struct attributes_update, parts, 1, UPDATE_ALL), F_PART(struct attributes_update, to, attributes_schema),
    F_STRUCT(struct attributes_update, to.system, system_schema), F_BOOL(struct attributes_update, if_revision),
    F_BOOL(struct attributes_update, bypass_governance)};
const struct schema attributes_update_schema = {SCHEMA(struct attributes_update, update_fields)};
