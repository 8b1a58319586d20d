#include "node/base/job_copy.h"

#include <string.h>

#define DIGEST_DIGITS 64
#define TOKEN_DIGITS 16

struct name_rest {
    const char *at, *end;
};

static bool skip_text(struct name_rest *r, const char *text) {
    const size_t size = strlen(text);
    if ((size_t)(r->end - r->at) < size || memcmp(r->at, text, size) != 0) {
        return false;
    }
    r->at += size;
    return true;
}

static bool skip_folders(struct name_rest *r, int count) {
    while (count > 0 && r->at < r->end) {
        count -= *r->at++ == '/';
    }
    return count == 0;
}

static bool skip_hex(struct name_rest *r, int digits) {
    while (r->at < r->end && *r->at != '\0' && strchr("0123456789abcdef", *r->at)) {
        r->at++;
        digits--;
    }
    return digits == 0;
}

/* Advances to the source of a JOB_COPY_INPUT. */
static enum job_copy_kind kind_of_key(struct name_rest *r) {
    if (!skip_folders(r, 3)) { /* POOL/NAME/ID/ */
        return JOB_COPY_NONE;
    }
    if (skip_text(r, "from/")) {
        if (skip_hex(r, DIGEST_DIGITS) && skip_text(r, "/")) {
            return JOB_COPY_INPUT;
        }
        return JOB_COPY_NONE;
    }
    if (skip_text(r, "in/")) {
        if (skip_hex(r, DIGEST_DIGITS)) {
            return JOB_COPY_INPUT_0_4;
        }
        return JOB_COPY_NONE;
    }
    if (skip_text(r, "task/") && skip_folders(r, 1) && skip_hex(r, TOKEN_DIGITS) && skip_text(r, "/out/")) {
        return JOB_COPY_OUTPUT;
    }
    return JOB_COPY_NONE;
}

struct job_copy job_copy_of(const char *name, size_t size) {
    if (size == 0) {
        return (struct job_copy){0};
    }
    struct name_rest r = {name, name + size};
    enum job_copy_kind kind = JOB_COPY_NONE;
    if (skip_text(&r, JOB_COPY_BUCKET "/")) {
        kind = kind_of_key(&r);
    }
    return (struct job_copy){kind, r.at, (size_t)(r.end - r.at)};
}

bool job_copy_is_key(const char *bucket, const char *key) {
    return strcmp(bucket, JOB_COPY_BUCKET) == 0 &&
           kind_of_key(&(struct name_rest){key, key + strlen(key)}) != JOB_COPY_NONE;
}
