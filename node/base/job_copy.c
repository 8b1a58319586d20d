/* Recognizes the names under which jobs keep copies of their inputs and outputs. */
#include "node/base/job_copy.h"

#include <string.h>

#define DIGEST_DIGITS 64
#define TOKEN_DIGITS 16

struct name_rest {
    const char *at, *end;
};

static bool skip_text(struct name_rest *rest, const char *text) {
    const size_t size = strlen(text);
    if ((size_t)(rest->end - rest->at) < size || memcmp(rest->at, text, size) != 0) {
        return false;
    }
    rest->at += size;
    return true;
}

static bool skip_folders(struct name_rest *rest, int count) {
    while (count > 0 && rest->at < rest->end) {
        if (*rest->at == '/') {
            count--;
        }
        rest->at++;
    }
    return count == 0;
}

static bool skip_hex(struct name_rest *rest, int digits) {
    while (rest->at < rest->end && *rest->at != '\0' && strchr("0123456789abcdef", *rest->at)) {
        rest->at++;
        digits--;
    }
    return digits == 0;
}

/* Advances to the source of a JOB_COPY_INPUT. */
static enum job_copy_kind kind_of_key(struct name_rest *rest) {
    if (!skip_folders(rest, 3)) { /* POOL/NAME/ID/ */
        return JOB_COPY_NONE;
    }
    if (skip_text(rest, "from/")) {
        if (skip_hex(rest, DIGEST_DIGITS) && skip_text(rest, "/")) {
            return JOB_COPY_INPUT;
        }
        return JOB_COPY_NONE;
    }
    if (skip_text(rest, "in/")) {
        if (skip_hex(rest, DIGEST_DIGITS)) {
            return JOB_COPY_INPUT_0_4;
        }
        return JOB_COPY_NONE;
    }
    if (skip_text(rest, "task/") && skip_folders(rest, 1) && skip_hex(rest, TOKEN_DIGITS) && skip_text(rest, "/out/")) {
        return JOB_COPY_OUTPUT;
    }
    return JOB_COPY_NONE;
}

struct job_copy job_copy_of(const char *name, size_t size) {
    if (size == 0) {
        return (struct job_copy){0};
    }
    struct name_rest rest = {name, name + size};
    enum job_copy_kind kind = JOB_COPY_NONE;
    if (skip_text(&rest, JOB_COPY_BUCKET "/")) {
        kind = kind_of_key(&rest);
    }
    return (struct job_copy){kind, rest.at, (size_t)(rest.end - rest.at)};
}

bool job_copy_is_key(const char *bucket, const char *key) {
    if (strcmp(bucket, JOB_COPY_BUCKET) != 0) {
        return false;
    }
    struct name_rest rest = {key, key + strlen(key)};
    return kind_of_key(&rest) != JOB_COPY_NONE;
}
