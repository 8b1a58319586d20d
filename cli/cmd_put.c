/* shoal put: a file, or a directory and all below it, is handed to the node, which answers once it is safe. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/filter.h"
#include "cli/format.h"
#include "cli/meta.h"
#include "cli/names.h"
#include "cli/parse.h"
#include "cli/push.h"
#include "cli/upload.h"
#include "crypto/check.h"
#include "crypto/digest.h"

enum { OPTION_IF_ABSENT = 256, OPTION_IF_VERSION, OPTION_META, OPTION_STDIN_FROM, OPTION_JSON, OPTION_FENCE };

struct put {
    struct upload upload;
    struct progress progress;
    struct filter filter;
    struct metadata meta;
    bool recursive, from_command, json;
    char name[CLIENT_NAME_MAX + 2];
};

static int put_set_condition(struct cli_args *args, struct put *p, int option) {
    if (option != OPTION_IF_ABSENT && option != OPTION_IF_VERSION) {
        return CLI_END;
    }
    if (p->upload.request.u.put.condition != CLIENT_ANY) {
        return cli_refuse(args, "put: give --if-absent or --if-version, once");
    }
    p->upload.request.u.put.condition = option == OPTION_IF_ABSENT ? CLIENT_ABSENT : CLIENT_MATCH;
    return option == OPTION_IF_ABSENT ? CLI_END : names_check_version(args, optarg, p->upload.request.u.put.match);
}

/* What a name that ends in a slash, or none, leaves to the path. */
static int put_set_name(struct cli_args *args, struct put *p) {
    const char *given = args->operand_count == 2 ? args->operands[1] : "", *base = "";
    size_t size = strlen(given);
    bool is_whole = size > 0 && (p->recursive || given[size - 1] != '/');
    if (!is_whole && strcmp(p->upload.path, "-") == 0) {
        return cli_refuse(args, "put: what comes from standard input needs a NAME");
    }
    if (!is_whole && parse_base_name(p->upload.path, &base) != 0) {
        return cli_refuse(args, "put: '%s' has no last part to call it by: give a NAME", p->upload.path);
    }
    const char *bucket = p->recursive && size == 0 ? "default/" : "";
    const char *end = p->recursive && (size == 0 || given[size - 1] != '/') ? "/" : "";
    int length = snprintf(p->name, sizeof(p->name), "%s%s%s%s", bucket, given, base, end);
    return (size_t)length < sizeof(p->name) ? CLI_END : cli_refuse(args, "put: '%.40s...' is too long a name", p->name);
}

/* What makes no sense together. */
static int put_check_options(struct cli_args *args, const struct put *p) {
    if (p->recursive && (p->upload.request.u.put.condition != CLIENT_ANY || p->from_command ||
                         p->upload.request.u.put.fence.token > 0)) {
        return cli_refuse(args, "put: -r takes neither conditions nor --fence or --stdin-from");
    }
    return !p->recursive && p->filter.count > 0 ? cli_refuse(args, "put: --exclude and --include go with -r") : CLI_END;
}

/* NAME, then the command and its arguments. */
static int put_read_command(struct cli_args *args, struct put *p) {
    if (args->operand_count < 2) {
        return cli_refuse(args, "put: --stdin-from needs a NAME and a command: --stdin-from NAME -- COMMAND ...");
    }
    const char *name = args->operands[0];
    p->upload.command.argv = args->operands + 1;
    p->upload.path = args->operands[1];
    if (name[0] == '\0' || name[strlen(name) - 1] == '/') {
        return cli_refuse(args, "put: what a command prints needs a whole NAME");
    }
    return (size_t)snprintf(p->name, sizeof(p->name), "%s", name) < sizeof(p->name)
               ? CLI_END
               : cli_refuse(args, "put: '%.40s...' is too long a name", name);
}

static int put_read_operands(struct cli_args *args, struct put *p) {
    if (p->from_command) {
        return put_read_command(args, p);
    }
    if (cli_expect_operands(args, 1, 2) == CLI_STOP) {
        return CLI_STOP;
    }
    p->upload.path = args->operands[0];
    return put_set_name(args, p);
}

static int put_read_options(struct cli_args *args, struct put *p) {
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (option == CLI_STOP || put_set_condition(args, p, option) == CLI_STOP ||
            filter_read(args, &p->filter, option) == CLI_STOP ||
            (option == OPTION_FENCE && names_check_fence(args, optarg, &p->upload.request.u.put.fence) == CLI_STOP) ||
            (option == OPTION_META && meta_add(args, &p->meta, optarg) == CLI_STOP)) {
            return CLI_STOP;
        }
        p->recursive |= option == 'r';
        p->from_command |= option == OPTION_STDIN_FROM;
        p->json |= option == OPTION_JSON;
    }
    if (put_check_options(args, p) == CLI_STOP || put_read_operands(args, p) == CLI_STOP ||
        meta_attach(args, &p->meta, &p->upload.request.u.put.attributes) == CLI_STOP) {
        return CLI_STOP;
    }
    progress_init(&p->progress, p->name, PROGRESS_SIZE_UNKNOWN);
    return p->recursive ? names_check_folder(args, p->name) : names_check(args, p->name, &p->upload.request.u.put.name);
}

static void print_json(const struct put *p) {
    char version[HEX_SIZE(VERSION_SIZE)];
    hex_encode(p->upload.version, sizeof(p->upload.version), version);
    putchar('{');
    format_json_pair(stdout, "name", p->name, strlen(p->name));
    printf(",\"version\":\"%s\",\"size\":%" PRIu64 ",\"already_stored\":%" PRIu64 "}\n", version, p->upload.size,
           p->upload.before);
}

/* Of what is new, and needs no words, nothing is said. */
static int tell_stored(const struct put *p) {
    char size[FORMAT_SIZE_MAX], before[FORMAT_SIZE_MAX];
    if (p->json) {
        print_json(p);
    } else if (p->upload.before > 0) {
        format_size(p->upload.size, size);
        format_size(p->upload.before, before);
        fputs("stored ", stdout);
        format_name(stdout, p->name, strlen(p->name));
        printf(": %s, %s of it was there already\n", size, before);
    }
    return cli_finish_output();
}

/* What is given as a name that ends in a slash is stored under it, by its own name. */
static int put_file(struct put *p, const char *dir) {
    int exit_code = upload_open(&p->upload);
    p->progress.total = p->upload.request.u.put.size;
    if (exit_code == CLI_DONE && S_ISDIR(p->upload.opened.st_mode)) {
        cli_error("%s is a directory: store it and all below it with 'shoal put -r'", p->upload.path);
        exit_code = CLI_FAILED;
    }
    if (exit_code == CLI_DONE) {
        struct local local;
        int rc = local_open(&local, command_put.name, dir, -1);
        p->upload.block = malloc(LOCAL_BLOCK);
        CHECK(p->upload.block);
        p->upload.local = &local;
        exit_code = rc ? local_complain(&local, rc) : upload_run(&p->upload);
        progress_clear(&p->progress);
        local_close(&local);
        free(p->upload.block);
    }
    upload_close(&p->upload);
    return exit_code == CLI_DONE ? tell_stored(p) : exit_code;
}

static int put_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"recursive", no_argument, NULL, 'r'},
                                            {"if-absent", no_argument, NULL, OPTION_IF_ABSENT},
                                            {"if-version", required_argument, NULL, OPTION_IF_VERSION},
                                            {"meta", required_argument, NULL, OPTION_META},
                                            {"stdin-from", no_argument, NULL, OPTION_STDIN_FROM},
                                            {"fence", required_argument, NULL, OPTION_FENCE},
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            FILTER_OPTIONS,
                                            {0}};
    struct cli_args args = {.command = &command_put,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS "r",
                            .long_options = options};
    struct put p = {.upload = {.fd = -1, .request = {.kind = CLIENT_PUT}}};
    p.upload.progress = &p.progress;
    int exit_code;
    if (put_read_options(&args, &p) == CLI_STOP) {
        exit_code = args.exit;
    } else if (p.recursive) {
        exit_code = push_run(&(const struct push_params){.command = command_put.name,
                                                         .dir = args.dir,
                                                         .from = p.upload.path,
                                                         .to = p.name,
                                                         .filter = &p.filter,
                                                         .attached = p.upload.request.u.put.attributes,
                                                         .json = p.json});
    } else {
        exit_code = put_file(&p, args.dir);
    }
    meta_release(&p.meta);
    return exit_code;
}

const struct cli_command command_put = {
    .name = "put",
    .summary = "store a file in the swarm",
    .usage =
        "  shoal put [-d DIR] [--if-absent | --if-version V] [--meta KEY=VALUE]... [--json] FILE|- [NAME]\n"
        "  shoal put [-d DIR] [--if-absent | --if-version V] [--meta KEY=VALUE]... [--json] --stdin-from NAME -- "
        "COMMAND...\n"
        "  shoal put [-d DIR] [--exclude P] [--include P] [--meta KEY=VALUE]... [--json] -r DIRECTORY [NAME/]\n\n"
        "  FILE             what to store; - is standard input\n"
        "  NAME             under which name; default: the last part of FILE; one that ends in a slash is followed\n"
        "                   by that part\n"
        "  -r, --recursive  the directory and all that is below it, each under NAME/ and its path there;\n"
        "                   default: default/ and the last part of DIRECTORY\n" FILTER_USAGE
        "  --stdin-from     what COMMAND prints; stored only when that ends with status 0\n"
        "  --if-absent      only when there is no file of that name yet\n"
        "  --if-version V   only when the stored version is V (see shoal stat)\n"
        "  --fence L:TOKEN  refused when somebody had lock L after the one with this token (see shoal lock);\n"
        "                  none: the name needs no lock any more\n"
        "  --meta KEY=VALUE kept with the file and shown by 'shoal stat', such as content-type=text/html; may be\n"
        "                   given several times\n"
        "  --json           {name, version, size, already_stored}, sizes in bytes; with -r {stored, failed, size,\n"
        "                   already_stored}\n"
        "  -d, --data DIR   data directory of the node to use\n\n"
        "When it returns with 0, all of it is on the disks of a majority of its replicas. What was interrupted is put\n"
        "again by the same command: for about an hour, what had arrived is not sent anew.\n",
    .run = put_run,
};
