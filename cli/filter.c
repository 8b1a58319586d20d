#include "cli/filter.h"

#include <fnmatch.h>
#include <limits.h>
#include <string.h>

static const char *without_dot(const char *pattern) {
    return strncmp(pattern, "./", 2) == 0 ? pattern + 2 : pattern;
}

/* Paths below the directory have no part that is empty, "." or "..". */
static bool can_match(const char *pattern) {
    for (const char *part = pattern;; part++) {
        size_t size = strcspn(part, "/");
        if (size <= 2 && strspn(part, ".") == size) {
            return false;
        }
        part += size;
        if (*part == '\0') {
            return true;
        }
    }
}

int filter_read(struct cli_args *args, struct filter *f, int option) {
    if (option != FILTER_INCLUDE && option != FILTER_EXCLUDE) {
        return CLI_END;
    }
    if (f->count == FILTER_RULES_MAX) {
        return cli_refuse(args, "%s: more than %d of --include and --exclude", args->command->name, FILTER_RULES_MAX);
    }
    size_t size = strlen(optarg);
    while (size > 1 && optarg[size - 1] == '/') {
        optarg[--size] = '\0'; /* as shells complete the name of a directory */
    }
    if (!can_match(without_dot(optarg))) {
        return cli_refuse(args, "%s: '%s' matches nothing: give a path below the directory, as in ./build or src/*.o",
                          args->command->name, optarg);
    }
    f->rules[f->count++] = (struct filter_rule){.pattern = optarg, .takes = option == FILTER_INCLUDE};
    return CLI_END;
}

/* The path, or a directory above it. */
static bool matches(const char *pattern, const char *path) {
    char part[PATH_MAX];
    bool whole = strchr(pattern, '/') != NULL;
    const char *begin = path;
    for (const char *end = path; *end != '\0'; begin = end + (*end == '/')) {
        end = begin + strcspn(begin, "/");
        const char *from = whole ? path : begin;
        size_t size = (size_t)(end - from);
        if (size == 0 || size >= sizeof(part)) {
            return false;
        }
        memcpy(part, from, size);
        part[size] = '\0';
        if (fnmatch(without_dot(pattern), part, FNM_PATHNAME) == 0) {
            return true;
        }
    }
    return false;
}

bool filter_takes(const struct filter *f, const char *path) {
    for (uint32_t i = 0; i < f->count; i++) {
        if (matches(f->rules[i].pattern, path)) {
            return f->rules[i].takes;
        }
    }
    return true;
}
