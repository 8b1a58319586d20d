/* The record of a job's owner, and the comparison of a job with a client's rights. */
#include "node/wire/job_owner.h"

#include <string.h>

#define T struct jobs_owner_record
static const struct field owner_fields[] = {F_FIXED(T, key), F_STRING(T, name), F_FIXED(T, job), F_FIXED(T, fallback)};
const struct schema jobs_owner_schema = {SCHEMA(T, owner_fields)};
#undef T

bool jobs_owner_is_remote(const struct jobs_owner_record *owner) {
    static const uint8_t local[ACCESS_KEY_SIZE];
    return memcmp(owner->key, local, sizeof(local)) != 0;
}

/* The items of a list may be in a file, so every name that the pattern can give must be covered. */
static bool covers_file(const struct access_rights *rights, const struct jobs_spec *spec, const char *pattern) {
    const char *item = placeholder_find(pattern, jobs_is_template(spec), NULL);
    if (!rights) {
        return false;
    }
    if (!item || !access_has_prefixes(rights)) {
        return access_covers(rights, pattern, strlen(pattern));
    }
    const size_t size = (size_t)(item - pattern);
    return memchr(pattern, '/', size) && access_covers_all(rights, pattern, size);
}

static bool covers_grant(const struct access_rights *rights, const char *typed) {
    char text[ACCESS_TYPED_SIZE];
    if (!rights) {
        return false;
    }
    access_strip_scheme(typed, text);
    const struct access_prefix grant = {text, strlen(text)};
    if (access_prefix_is_name(grant)) {
        return access_covers(rights, grant.bytes, grant.size);
    }
    return access_covers_all(rights, grant.bytes, grant.size);
}

/* As for a lock, a prefix may cover the service's name or its space. */
static bool covers_service(const struct access_rights *rights, const char *name) {
    const struct jobs_path space = jobs_path("service/%s", name);
    if (!rights) {
        return false;
    }
    return access_covers(rights, space.text, strlen(space.text)) || access_covers(rights, name, strlen(name));
}

/* Returns the rights for changes, or NULL if there are none. */
static const struct access_rights *writer_of(const struct access_rights *rights, struct access_rights *buffer) {
    if (!rights) {
        return NULL;
    }
    access_for_changes(rights, buffer);
    return buffer->access >= ACCESS_WRITE ? buffer : NULL;
}

struct jobs_excess jobs_find_excess(const struct jobs_spec *spec, const struct access_rights *rights) {
    struct access_rights buffer;
    const struct access_rights *writer = writer_of(rights, &buffer);
    for (const char *grant = NULL; (grant = jobs_setting(spec, "grant", grant)) != NULL;) {
        if (!covers_grant(writer, grant)) {
            return (struct jobs_excess){JOBS_USE_GRANT, grant};
        }
    }
    for (const char *name = NULL; (name = jobs_string_next(spec->inputs, name)) != NULL;) {
        if (!covers_file(rights, spec, name)) {
            return (struct jobs_excess){JOBS_USE_INPUT, name};
        }
    }
    for (const char *name = NULL; (name = jobs_string_next(spec->outputs, name)) != NULL;) {
        if (!covers_file(writer, spec, name)) {
            return (struct jobs_excess){JOBS_USE_OUTPUT, name};
        }
    }
    const bool is_listed = spec->kind == JOBS_SERVICE && jobs_setting(spec, "port", NULL) != NULL;
    if (is_listed && !covers_service(writer, spec->name)) {
        return (struct jobs_excess){JOBS_USE_SERVICE, spec->name};
    }
    return (struct jobs_excess){JOBS_USE_NONE, NULL};
}

bool jobs_needs_rights(const struct jobs_spec *spec) {
    return jobs_find_excess(spec, NULL).use != JOBS_USE_NONE;
}
