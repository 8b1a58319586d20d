/* Checks the names, keys and values that the commands on spaces take. */
#include "cli/coord/space_args.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/base/name_escape.h"
#include "cli/term/parse.h"
#include "node/base/codec.h"

#define COUNTED_MAX ((size_t)1 << 26) /* bytes of a value that is too large: the input may have no end */

static int refuse_name(struct cli_args *args, const char *name, size_t size) {
    return cli_refuse(args, "space name '%.40s...' is too long: it has %zu bytes, and at most %d are allowed", name,
                      size, SHOAL_SPACE_NAME_MAX);
}

int space_args_check_name(struct cli_args *args, const char *space) {
    size_t size = strlen(space);
    if (size > SHOAL_SPACE_NAME_MAX) {
        return refuse_name(args, space, size);
    }
    if (shoal_check_name(space, size, NULL) != 0 || !name_is_plain(space)) {
        return cli_refuse(args, "invalid space name '%s': spaces follow the naming rules of files", space);
    }
    return CLI_END;
}

int space_args_check_object(struct cli_args *args, const char *kind, const char *name) {
    char space[SHOAL_SPACE_NAME_MAX + 1];
    int size = snprintf(space, sizeof(space), "%s/%s", kind, name);
    if (size > SHOAL_SPACE_NAME_MAX) {
        return refuse_name(args, space, (size_t)size);
    }
    return space_args_check_name(args, space);
}

int space_args_check_key(struct cli_args *args, const char *key) {
    size_t size = strlen(key);
    if (size == 0 || size > SHOAL_KEY_MAX || !cbor_is_text((const uint8_t *)key, size)) {
        return cli_refuse(args, "invalid key '%.40s' (%zu bytes): a key is 1 to %d bytes of UTF-8", key, size,
                          SHOAL_KEY_MAX);
    }
    return CLI_END;
}

bool space_args_parse_ttl(const char *text, uint64_t *ret_ms) {
    if (parse_duration(text, ret_ms) != 0) {
        return false;
    }
    return *ret_ms >= SHOAL_TTL_MIN_MS && *ret_ms <= SHOAL_TTL_MAX_MS;
}

static bool read_input(struct space_value *value) {
    for (ssize_t got = 1; got != 0 && value->size < COUNTED_MAX;) {
        size_t at = value->size > SHOAL_VALUE_MAX ? 0 : value->size; /* the excess is only counted */
        got = read(STDIN_FILENO, value->input + at, sizeof(value->input) - at);
        if (got < 0 && errno != EINTR) {
            return false;
        }
        if (got > 0) {
            value->size += (size_t)got;
        }
    }
    return true;
}

int space_args_read_value(const struct cli_args *args, const char *operand, struct space_value *out) {
    const bool is_input = !operand || strcmp(operand, "-") == 0;
    out->bytes = is_input ? out->input : operand;
    out->size = is_input ? 0 : strlen(operand);
    if (is_input && !read_input(out)) {
        cli_error("%s: cannot read standard input: %s", args->command->name, strerror(errno));
        return CLI_FAILED;
    }
    if (out->size > SHOAL_VALUE_MAX) {
        cli_error("%s: the value has %zu bytes%s, and the limit is %d (32 KiB); store larger data with 'shoal put'",
                  args->command->name, out->size, out->size >= COUNTED_MAX ? " or more" : "", SHOAL_VALUE_MAX);
        return CLI_FAILED;
    }
    return CLI_DONE;
}
