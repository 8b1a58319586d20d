#include "cli/tree/options.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "node/text/text.h"
#include "cli/tree/filter_file.h"
#include "cli/tree/metadata_io.h"
#include "cli/tree/past_listing.h"
#include "crypto/errors.h"

#define PATTERN_FILE_MAX (1 << 20)

void tree_options_init(struct tree_options *o, const struct cli_args *args, enum plan_direction direction) {
    *o = (struct tree_options){.command = args->command->name,
                               .args = args,
                               .plan = {.direction = direction, .max_delete = PLAN_NO_LIMIT},
                               .policy = metadata_default_policy(),
                               .at_ms = SNAPSHOT_NOW};
}

void tree_options_release(struct tree_options *o) {
    filter_release(&o->filter);
}

static int add_rule(struct cli_args *args, struct tree_options *o, enum filter_kind kind, const char *pattern) {
    int rc = filter_add(&o->filter, kind, pattern, NULL);
    if (rc == ERR_TOO_LARGE) {
        return cli_refuse(args, "%s: more than %d patterns", o->command, FILTER_RULES_MAX);
    }
    return rc == 0 ? CLI_END
                   : cli_refuse(args, "%s: pattern '%s' matches nothing: give a path inside the tree, such as /build",
                                o->command, pattern);
}

static int add_file(struct cli_args *args, struct tree_options *o, const char *path) {
    struct text text;
    struct filter_file_error refused;
    size_t before = o->filter.count;
    int error = strcmp(path, "-") == 0 ? text_read(STDIN_FILENO, PATTERN_FILE_MAX, TEXT_LINES, &text)
                                       : text_load(path, PATTERN_FILE_MAX, &text);
    int rc = CLI_END;
    if (error != 0) {
        rc = cli_refuse(args, "%s: --exclude-from %s: %s", o->command, path,
                        error == EFBIG ? "the file is larger than 1 MiB" : text_strerror(error));
    } else if (!filter_file_add(&o->filter, path, text.bytes, &refused)) {
        rc = cli_refuse(args, "%s: %s:%zu: '%.256s': %s", o->command, path, refused.line, refused.text, refused.cause);
    } else if (o->filter.count == before) {
        cli_error("warning: --exclude-from %s had no effect: it has no pattern", path);
    }
    text_release(&text);
    return rc;
}

static int read_tree_option(struct cli_args *args, struct tree_options *o, int option) {
    switch (option) {
    case TREE_EXCLUDE:
        o->tree_option = "--exclude";
        return add_rule(args, o, FILTER_EXCLUDE, optarg);
    case TREE_INCLUDE:
        o->tree_option = "--include";
        return add_rule(args, o, FILTER_INCLUDE, optarg);
    case TREE_ONLY:
        o->tree_option = "--only";
        return add_rule(args, o, FILTER_ONLY, optarg);
    case TREE_EXCLUDE_FROM:
        o->tree_option = "--exclude-from";
        return add_file(args, o, optarg);
    case TREE_AT:
        o->tree_option = o->restore_option = "--at";
        return snapshot_read_time(args, optarg, &o->at_ms);
    case 'n':
        o->tree_option = "--dry-run";
        o->dry_run = true;
        return CLI_END;
    case 'v':
        o->tree_option = "--verbose";
        o->verbose = true;
        return CLI_END;
    case 'x':
        o->tree_option = "--one-file-system";
        o->one_file_system = true;
        return CLI_END;
    default:
        return CLI_END;
    }
}

int tree_options_read(struct cli_args *args, struct tree_options *o, int option) {
    o->json |= option == TREE_JSON;
    o->owners_given |= option == TREE_OWNERS;
    o->no_owners_given |= option == TREE_NO_OWNERS;
    o->policy.owners = (o->policy.owners || o->owners_given) && !o->no_owners_given;
    o->policy.xattrs &= option != TREE_NO_XATTRS;
    o->policy.setuid |= option == TREE_SETUID;
    o->policy.nothing |= option == TREE_NO_METADATA;
    if (option == TREE_SETUID || option == TREE_NO_METADATA) {
        o->restore_option = option == TREE_SETUID ? "--setuid" : "--no-metadata";
    }
    return option == CLI_STOP ? CLI_STOP : read_tree_option(args, o, option);
}

int tree_options_finish(struct cli_args *args, struct tree_options *o, bool recursive) {
    const struct filter_rule *include = filter_unreachable_include(&o->filter);
    if (!recursive && o->tree_option) {
        return cli_refuse(args, "%s: %s requires -r", o->command, o->tree_option);
    }
    if (include) {
        return cli_refuse(args,
                          "%s: --include '%s' follows an --exclude of everything: use --only '%s' instead of both",
                          o->command, include->text, include->text);
    }
    if (o->owners_given && (o->no_owners_given || o->policy.nothing)) {
        return cli_refuse(args, "%s: --owners contradicts --no-owners and --no-metadata", o->command);
    }
    if (o->policy.setuid && (!o->policy.owners || o->policy.nothing)) {
        return cli_refuse(args, "%s: --setuid requires that owners are restored: add --owners", o->command);
    }
    o->policy.setuid |= o->plan.direction == PLAN_STORE; /* only a restore has to decide whether to trust privileges */
    return CLI_END;
}
