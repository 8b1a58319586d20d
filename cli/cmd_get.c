/* shoal get: takes a file from the node, and lets it appear under its name only when it is whole. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/digest_threads.h"
#include "cli/filter.h"
#include "cli/interrupt.h"
#include "cli/local.h"
#include "cli/names.h"
#include "cli/output.h"
#include "cli/parse.h"
#include "cli/progress.h"
#include "cli/pull.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define PART_SIZE 4 /* bytes of a version that tell its part from that of another */

enum { OPTION_RANGE = 256, OPTION_RESUME, OPTION_VERSION, OPTION_NO_METADATA };

struct get {
    const char *name;
    const char *base; /* the last part of the name */
    const char *path;
    bool recursive, partial, resumes, no_metadata;
    uint64_t had; /* bytes of it that came before */
    struct filter filter;
    char tree[CLIENT_NAME_MAX + 2]; /* what all names begin with */
    char into[PATH_MAX];
    struct client_message request;
    struct local local;
    bool compares; /* the digest; of a range or a composed file only the node can do that */
    struct digest_threads digest;
    struct output output;
    struct progress progress;
};

/* "100-199", "100-": bytes from the first on, the last included. */
static int get_read_range(struct cli_args *args, struct get *g) {
    const char *minus = strchr(optarg, '-');
    char first[32];
    uint64_t from = 0, to = UINT64_MAX - 1;
    bool good = minus && minus > optarg && (size_t)(minus - optarg) < sizeof(first);
    if (good) {
        (void)snprintf(first, sizeof(first), "%.*s", (int)(minus - optarg), optarg);
        good = parse_count(first, 0, INT64_MAX, &from) == 0 &&
               (minus[1] == '\0' || parse_count(minus + 1, from, INT64_MAX, &to) == 0);
    }
    if (!good) {
        return cli_refuse(args, "get: --range %s: give the first byte and the last, as in 0-99, or 100- for the rest",
                          optarg);
    }
    g->partial = true;
    g->request.u.get.offset = from;
    g->request.u.get.length = to == UINT64_MAX - 1 ? CLIENT_SIZE_UNKNOWN : to - from + 1;
    return CLI_END;
}

/* All that is below a name, into a directory; by default called like the last part of it, here. */
static int get_read_tree(struct cli_args *args, struct get *g) {
    size_t size = strlen(g->name);
    while (size > 0 && g->name[size - 1] == '/') {
        size--;
    }
    int length = snprintf(g->tree, sizeof(g->tree), "%.*s/", (int)size, g->name);
    if (size == 0 || (size_t)length >= sizeof(g->tree)) {
        return cli_refuse(args, "get: '%.40s' cannot be what names begin with", g->name);
    }
    g->tree[size] = '\0';
    const char *slash = strrchr(g->tree, '/');
    g->path = args->operand_count == 2 ? args->operands[1] : slash ? slash + 1 : g->tree;
    (void)snprintf(g->into, sizeof(g->into), "%s", g->path);
    g->path = g->into;
    g->tree[size] = '/';
    return CLI_END;
}

static int get_read_options(struct cli_args *args, struct get *g) {
    bool versioned = false;
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (option == CLI_STOP || filter_read(args, &g->filter, option) == CLI_STOP) {
            return CLI_STOP;
        }
        g->no_metadata |= option == OPTION_NO_METADATA;
        g->resumes |= option == OPTION_RESUME;
        if (option == OPTION_RANGE && get_read_range(args, g) == CLI_STOP) {
            return CLI_STOP;
        }
        if (option == OPTION_VERSION && names_check_version(args, optarg, g->request.u.get.version) == CLI_STOP) {
            return CLI_STOP;
        }
        versioned |= option == OPTION_VERSION;
        g->recursive = g->recursive || option == 'r';
    }
    if (g->recursive + g->partial + g->resumes > 1) {
        return cli_refuse(args, "get: only one of -r, --range and --resume at a time");
    }
    if (g->recursive && versioned) {
        return cli_refuse(args, "get: --version is of one file, not of all below a name");
    }
    if (!g->recursive && g->filter.count > 0) {
        return cli_refuse(args, "get: --exclude and --include go with -r");
    }
    if (cli_expect_operands(args, 1, 2) == CLI_STOP) {
        return CLI_STOP;
    }
    g->name = args->operands[0];
    if (g->recursive) {
        return get_read_tree(args, g);
    }
    if (names_check_file(args, g->name, "give -r to fetch all that is in it", &g->request.u.get.name) == CLI_STOP) {
        return CLI_STOP;
    }
    bool has_base = parse_base_name(g->name, &g->base) == 0;
    if (!has_base && args->operand_count == 1) {
        return cli_refuse(args, "get: '%s' has no last part to call a file by: give FILE", g->name);
    }
    g->base = has_base ? g->base : "";
    g->path = args->operand_count == 2 ? args->operands[1] : g->base;
    return CLI_END;
}

/* Everything came: is it what was stored? */
static int get_judge(struct get *g, bool matches) {
    if (matches) {
        return CLI_DONE;
    }
    progress_clear(&g->progress);
    if (g->had > 0) {
        cli_error("get %s: its digest differs, most likely because %s was changed: it has been removed; try again",
                  g->name, g->output.temp);
        return CLI_FAILED;
    }
    cli_error("get %s: what came is not what was stored, its digest differs: nothing was kept of it; try again, and if "
              "it stays so, through another node",
              g->name);
    return CLI_FAILED;
}

/* Takes data until the end; 0 when all of it came and was written. */
static int get_take(struct get *g, uint64_t size, int *ret_exit) {
    uint64_t taken = 0;
    for (;;) {
        struct client_message m;
        int rc = local_receive(&g->local, &m, NULL);
        if (rc != 0) {
            return rc;
        }
        if (m.kind == CLIENT_END) {
            return taken == size ? 0 : local_broken(&g->local);
        }
        if (m.kind != CLIENT_DATA) {
            return local_refused(&g->local, &m);
        }
        if (m.u.data.size > size - taken) {
            return local_broken(&g->local);
        }
        if (output_write(&g->output, m.u.data.bytes, m.u.data.size) != 0) {
            progress_clear(&g->progress);
            cli_error("%s", g->output.error);
            *ret_exit = CLI_FAILED;
            return 0;
        }
        taken += m.u.data.size;
        progress_add(&g->progress, m.u.data.size);
        if (g->compares) {
            digest_threads_add(&g->digest, m.u.data.bytes, m.u.data.size);
        }
    }
}

/* What came before is a part of what its digest is of. */
static int get_add_part(struct get *g) {
    uint8_t *bytes = malloc(CLIENT_DATA_MAX);
    CHECK(bytes);
    ssize_t got = 1;
    for (uint64_t left = g->had; left > 0 && got > 0; left -= got > 0 ? (uint64_t)got : 0) {
        if (interrupt_came(g->local.interrupt_fd)) {
            free(bytes);
            return CLI_FAILED;
        }
        got = read(g->output.fd, bytes, left < CLIENT_DATA_MAX ? (size_t)left : CLIENT_DATA_MAX);
        if (got > 0) {
            digest_threads_add(&g->digest, bytes, (size_t)got);
        }
    }
    free(bytes);
    if (got > 0) {
        return CLI_DONE;
    }
    cli_error("%s: %s", g->output.temp, got < 0 ? strerror(errno) : "it has become shorter");
    return CLI_FAILED;
}

static int get_give_up(struct get *g) {
    if (g->output.kept) {
        cli_error("get %s: what has come is kept: go on with 'shoal get --resume'", g->name);
    }
    output_abandon(&g->output);
    return CLI_FAILED;
}

/* size: of what is to come. */
static int get_into_output(struct get *g, uint64_t size, const struct client_message *head) {
    struct digest announced, actual;
    memcpy(announced.bytes, head->u.head.digest, sizeof(announced.bytes));
    g->compares = !g->partial && !head->u.head.composed;
    int exit_code = get_add_part(g);
    progress_init(&g->progress, g->name, g->had + size);
    g->progress.moved = g->progress.before = g->had;
    int rc = exit_code ? 0 : get_take(g, size, &exit_code);
    digest_threads_end(&g->digest, &actual);
    if (rc == 0 && exit_code == CLI_DONE) {
        exit_code = get_judge(g, !g->compares || digest_equal(&actual, &announced));
        g->output.kept = g->output.kept && exit_code == CLI_DONE;
    }
    progress_clear(&g->progress);
    if (rc != 0 && rc != ERR_ABORTED) {
        exit_code = local_complain(&g->local, rc);
    }
    if (rc != 0 || exit_code != CLI_DONE) {
        int failed = get_give_up(g);
        return exit_code ? exit_code : failed;
    }
    if (!g->partial && !g->no_metadata) {
        output_restore(&g->output, &head->u.head.attributes);
    }
    if (output_commit(&g->output) == 0) {
        return CLI_DONE;
    }
    cli_error("%s", g->output.error);
    return CLI_FAILED;
}

/* Of which version there may be a part, and how much of it: the rest is asked for. */
static int get_find_part(struct get *g, uint8_t ret_version[VERSION_SIZE]) {
    struct client_message m = {.kind = CLIENT_STAT, .u.get = g->request.u.get}, answer;
    char part[HEX_SIZE(PART_SIZE)];
    int rc = local_send(&g->local, &m);
    rc = rc < 0 ? rc : local_expect(&g->local, CLIENT_STAT_REPLY, &answer, NULL);
    if (rc != 0) {
        return rc == ERR_ABORTED ? CLI_FAILED : local_complain(&g->local, rc);
    }
    memcpy(ret_version, answer.u.stat_reply.version, VERSION_SIZE);
    hex_encode(ret_version, PART_SIZE, part);
    uint64_t size = answer.u.stat_reply.size;
    if (output_resume(&g->output, g->path, g->base, part, &g->had) != 0) {
        cli_error("%s", g->output.error);
        return CLI_FAILED;
    }
    bool unsure = answer.u.stat_reply.composed; /* nothing would tell whether the part is what came */
    if (g->had > size || unsure) {
        if (ftruncate(g->output.fd, 0) != 0) {
            cli_error("%s: %s", g->output.temp, strerror(errno));
            return CLI_FAILED;
        }
        g->had = 0;
        g->output.kept = !unsure;
    }
    g->request.u.get.offset = g->had;
    return CLI_DONE;
}

static int get_open(struct get *g, struct client_message *ret_head) {
    uint8_t version[VERSION_SIZE];
    int exit_code = g->resumes ? get_find_part(g, version) : CLI_DONE;
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    int rc = local_send(&g->local, &g->request);
    rc = rc < 0 ? rc : local_expect(&g->local, CLIENT_HEAD, ret_head, NULL);
    if (rc != 0) {
        return rc == ERR_ABORTED ? CLI_FAILED : local_complain(&g->local, rc);
    }
    if (g->resumes && memcmp(version, ret_head->u.head.version, sizeof(version)) != 0) {
        cli_error("get %s: it was replaced just now: try again", g->name);
        g->output.kept = false;
        return CLI_FAILED;
    }
    if (!g->resumes && output_open(&g->output, g->path, g->base) != 0) {
        cli_error("%s", g->output.error);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static int get_transfer(struct get *g, const char *dir, int interrupt_fd) {
    struct client_message head = {.kind = CLIENT_HEAD};
    int rc = local_open(&g->local, command_get.name, dir, interrupt_fd);
    if (rc != 0) {
        return rc == ERR_ABORTED ? CLI_FAILED : local_complain(&g->local, rc);
    }
    g->output.fd = -1;
    int exit_code = get_open(g, &head);
    if (exit_code != CLI_DONE) {
        output_abandon(&g->output);
        return exit_code;
    }
    uint64_t size = head.u.head.size - g->request.u.get.offset;
    return get_into_output(g, size < g->request.u.get.length ? size : g->request.u.get.length, &head);
}

static int get_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"recursive", no_argument, NULL, 'r'},
                                            {"range", required_argument, NULL, OPTION_RANGE},
                                            {"resume", no_argument, NULL, OPTION_RESUME},
                                            {"version", required_argument, NULL, OPTION_VERSION},
                                            {"no-metadata", no_argument, NULL, OPTION_NO_METADATA},
                                            FILTER_OPTIONS,
                                            {0}};
    struct cli_args args = {.command = &command_get,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS "r",
                            .long_options = options};
    struct get g = {.request = {.kind = CLIENT_GET, .u.get.length = CLIENT_SIZE_UNKNOWN}, .local = {.fd = -1}};
    if (get_read_options(&args, &g) == CLI_STOP) {
        return args.exit;
    }
    if (g.recursive) {
        return pull_run(&(const struct pull_params){.command = command_get.name,
                                                    .dir = args.dir,
                                                    .from = g.tree,
                                                    .to = g.path,
                                                    .filter = &g.filter,
                                                    .no_metadata = g.no_metadata});
    }
    struct interrupt interrupt;
    interrupt_open(&interrupt);
    int exit_code = get_transfer(&g, args.dir, interrupt.fd);
    local_close(&g.local);
    interrupt_close(&interrupt);
    return exit_code;
}

/* As cat(1): it goes on after a file that failed. */
static int cat_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {0}};
    struct cli_args args = {.command = &command_cat,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    int exit_code = CLI_DONE;
    if (cli_next(&args) == CLI_STOP || cli_expect_operands(&args, 1, argc) == CLI_STOP) {
        return args.exit;
    }
    for (int i = 0; i < args.operand_count; i++) {
        struct get g = {.name = args.operands[i],
                        .base = "",
                        .path = "-",
                        .request = {.kind = CLIENT_GET, .u.get.length = CLIENT_SIZE_UNKNOWN}};
        if (names_check_file(&args, g.name, "'shoal ls' shows its files", &g.request.u.get.name) == CLI_STOP) {
            return args.exit;
        }
        int failed = get_transfer(&g, args.dir, -1);
        local_close(&g.local);
        exit_code = exit_code ? exit_code : failed;
    }
    return exit_code;
}

const struct cli_command command_cat = {
    .name = "cat",
    .summary = "print stored files",
    .usage = "  shoal cat [-d DIR] NAME...\n\n"
             "  -d, --data DIR  data directory of the node to use\n\n"
             "One after another, on standard output. Ends with 0 when all of them came whole.\n",
    .run = cat_run,
};

const struct cli_command command_get = {
    .name = "get",
    .summary = "fetch a file from the swarm",
    .usage =
        "  shoal get [-d DIR] [--version V] [--range A-B | --resume] [--no-metadata] NAME [FILE|-]\n"
        "  shoal get [-d DIR] [--exclude P] [--include P] [--no-metadata] -r NAME/ [DIRECTORY]\n\n"
        "  NAME             a stored file\n"
        "  FILE             where to; a directory takes it under the last part of NAME; - is standard output;\n"
        "                   default: the last part of NAME, here\n"
        "  --version V      one that was replaced or removed and is kept: see 'shoal ls --versions'\n"
        "  --range A-B      only the bytes from A to B, counted from 0; A-: to the end\n"
        "  --resume         what comes is kept when this is interrupted, beside FILE, and the next time with --resume\n"
        "                   only the rest is fetched; of some composed files all of it: see 'shoal compose'\n"
        "  --no-metadata    modes and times are those of new files, not the stored ones\n"
        "  -r, --recursive  all whose names begin with NAME/, into DIRECTORY; default: the last part of NAME, "
        "here\n" FILTER_USAGE "  -d, --data DIR   data directory of the node to use\n\n"
        "FILE is there whole or not at all, also when this is interrupted.\n",
    .run = get_run,
};
