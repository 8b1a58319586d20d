/* Which files of a tree are meant: --include and --exclude. */
#ifndef SHOAL_FILTER_H
#define SHOAL_FILTER_H

#include <stdbool.h>
#include <stdint.h>

#include "cli/cli.h"

#define FILTER_RULES_MAX 64
#define FILTER_OPTIONS                                      \
    {"include", required_argument, NULL, FILTER_INCLUDE}, { \
        "exclude", required_argument, NULL, FILTER_EXCLUDE  \
    }
#define FILTER_USAGE                                                                                               \
    "  --exclude P      leave out what matches P, and what is below it. P is compared with each part of a path;\n" \
    "                   if it has a slash (./build), with the whole path. *, ? and [a-z] match no slash\n"         \
    "  --include P      take it after all; for each file the first option that matches counts\n"

enum { FILTER_INCLUDE = 512, FILTER_EXCLUDE }; /* codes of the options */

struct filter_rule {
    const char *pattern;
    bool takes;
};

struct filter {
    struct filter_rule rules[FILTER_RULES_MAX];
    uint32_t count;
};

/* One of the options, whose value is in optarg: CLI_END, or complains and gives CLI_STOP. Others are left alone. */
int filter_read(struct cli_args *args, struct filter *f, int option);
/* path: below the tree's root. */
bool filter_takes(const struct filter *f, const char *path);

#endif
