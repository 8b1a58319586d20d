/* shoal stat: all that is known of one stored file. */
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/local.h"
#include "cli/term/meta_args.h"
#include "cli/term/name_args.h"
#include "cli/term/parse.h"
#include "cli/tree/metadata.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

#define MODE_SIZE 16

enum { OPTION_JSON = 256, OPTION_VERSION };

static void stat_print_replicas(const struct client_message *m, const char *separator) {
    CHECK(m->u.stat_reply.replica_count <= ROUTE_NODES_MAX);
    for (unsigned i = 0; i < m->u.stat_reply.replica_count; i++) {
        printf("%s%u", i > 0 ? separator : "", m->u.stat_reply.replicas[i]);
    }
}

/* What the file was where it came from; false: that is not known. */
static bool stat_was(const struct attributes *a, char mode[MODE_SIZE], char changed[FORMAT_TIME_MAX]) {
    int64_t ns = (int64_t)a->changed_ns; /* since 1970, or before */
    (void)snprintf(mode, MODE_SIZE, "%04o", a->mode & 07777);
    format_date(ns / 1000000000 - (ns % 1000000000 < 0), changed);
    return a->mode != 0;
}

static const char *stat_type(const struct attributes *a) {
    return S_ISLNK(a->mode) ? "link" : S_ISDIR(a->mode) ? "directory" : "file";
}

static void stat_print_owner(const struct attributes *a, bool json) {
    struct file_metadata m;
    metadata_decode(a, &m);
    if (m.flags & METADATA_OWNER) {
        printf(json ? ",\"uid\":%u,\"gid\":%u" : "owner     %u:%u\n", m.uid, m.gid);
    }
    metadata_release(&m);
}

static void stat_print_attributes_json(const struct attributes *a) {
    struct meta_reader r;
    struct client_text key, value;
    char mode[MODE_SIZE], changed[FORMAT_TIME_MAX];
    if (stat_was(a, mode, changed)) {
        printf(",\"type\":\"%s\",\"mode\":\"%s\",\"changed\":\"%s\"", stat_type(a), mode, changed);
    }
    stat_print_owner(a, true);
    printf(",\"meta\":{");
    const char *separator = "";
    for (meta_read(&r, a); meta_next(&r, &key, &value); separator = ",") {
        fputs(separator, stdout);
        format_json(stdout, key.bytes, key.size);
        putchar(':');
        format_json(stdout, value.bytes, value.size);
    }
    putchar('}');
}

static void stat_print_attributes(const struct attributes *a) {
    struct meta_reader r;
    struct client_text key, value;
    char mode[MODE_SIZE], changed[FORMAT_TIME_MAX];
    if (stat_was(a, mode, changed)) {
        printf("source    a %s of mode %s, changed %s\n", stat_type(a), mode, changed);
    }
    stat_print_owner(a, false);
    for (meta_read(&r, a); meta_next(&r, &key, &value);) {
        printf("meta      ");
        format_name(stdout, key.bytes, key.size);
        putchar('=');
        format_name(stdout, value.bytes, value.size);
        putchar('\n');
    }
}

static void stat_print_json(const struct client_message *m, const char *version, const char *modified) {
    char digest[HEX_SIZE(DIGEST_SIZE)];
    hex_encode(m->u.stat_reply.digest, sizeof(m->u.stat_reply.digest), digest);
    putchar('{');
    format_json_pair(stdout, "name", m->u.stat_reply.name.bytes, m->u.stat_reply.name.size);
    printf(",\"size\":%llu,\"modified\":\"%s\",\"version\":\"%s\"", (unsigned long long)m->u.stat_reply.size, modified,
           version);
    printf(",\"digest\":\"%s\",\"composed\":%s,\"chunks\":%u,\"inline\":%s,\"arc\":%u", digest,
           m->u.stat_reply.composed ? "true" : "false", m->u.stat_reply.chunks,
           m->u.stat_reply.is_inline ? "true" : "false", m->u.stat_reply.arc);
    if (m->u.stat_reply.leader != 0) {
        printf(",\"leader\":%u", m->u.stat_reply.leader);
    } else {
        printf(",\"leader\":null");
    }
    printf(",\"replicas\":[");
    stat_print_replicas(m, ",");
    printf("],\"chunk_replicas_min\":%u", m->u.stat_reply.chunk_replicas_min);
    stat_print_attributes_json(&m->u.stat_reply.attributes);
    puts("}");
}

static void stat_print_text(const struct client_message *m, const char *version, const char *modified) {
    char size[FORMAT_SIZE_MAX], digest[HEX_SIZE(DIGEST_SIZE)];
    format_size(m->u.stat_reply.size, size);
    hex_encode(m->u.stat_reply.digest, sizeof(m->u.stat_reply.digest), digest);
    printf("name      ");
    format_name(stdout, m->u.stat_reply.name.bytes, m->u.stat_reply.name.size);
    printf("\nsize      %llu bytes (%s)\nmodified  %s\nversion   %s\ndigest    %s%s\n",
           (unsigned long long)m->u.stat_reply.size, size, modified, version, digest,
           m->u.stat_reply.composed ? " (composed: not what 'shoal digest' prints)" : "");
    stat_print_attributes(&m->u.stat_reply.attributes);
    if (m->u.stat_reply.is_inline) {
        printf("chunks    0 (stored with the name)\n");
    } else {
        printf("chunks    %u%s, each kept by %u node%s or more\n", m->u.stat_reply.chunks,
               m->u.stat_reply.composed ? " or more" : "", m->u.stat_reply.chunk_replicas_min,
               m->u.stat_reply.chunk_replicas_min == 1 ? "" : "s");
    }
    printf("arc       %u\nkept by   node%s ", m->u.stat_reply.arc, m->u.stat_reply.replica_count == 1 ? "" : "s");
    stat_print_replicas(m, ", ");
    if (m->u.stat_reply.leader != 0) {
        printf("; led by node %u\n", m->u.stat_reply.leader);
    } else {
        printf("; no leader is known\n");
    }
}

static int stat_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {"version", required_argument, NULL, OPTION_VERSION},
                                            {0}};
    struct cli_args args = {.command = &command_stat,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct client_message request = {.kind = CLIENT_STAT}, m;
    char stored[NAMES_TEXT_SIZE];
    bool json = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP ||
            (option == OPTION_VERSION && names_check_version(&args, optarg, request.u.get.version) == CLI_STOP)) {
            return args.exit;
        }
        json |= option == OPTION_JSON;
    }
    if (cli_expect_operands(&args, 1, 1) == CLI_STOP ||
        names_read_stored(&args, args.operands[0], stored, &request.u.get.name) == CLI_STOP) {
        return args.exit;
    }
    struct local l;
    int exit_code;
    if (local_call(&l, command_stat.name, args.dir, &request, CLIENT_STAT_REPLY, &m, NULL, &exit_code) == 0) {
        char version[HEX_SIZE(VERSION_SIZE)], modified[FORMAT_TIME_MAX];
        hex_encode(m.u.stat_reply.version, sizeof(m.u.stat_reply.version), version);
        format_time(m.u.stat_reply.modified_ms, modified);
        if (json) {
            stat_print_json(&m, version, modified);
        } else {
            stat_print_text(&m, version, modified);
        }
        exit_code = cli_finish_output();
    }
    local_close(&l);
    return exit_code;
}

const struct cli_command command_stat = {
    .name = "stat",
    .summary = "show the details of a stored file",
    .usage = "  shoal stat [-d DIR] [--version V] [--json] NAME\n"
             "\n"
             "  --version V           Show the kept version V (see 'shoal ls --versions').\n"
             "  --json                Print {name, size, modified, version, digest, composed, chunks, inline, arc,\n"
             "                        leader, replicas, chunk_replicas_min, type, mode, changed, uid, gid, meta}.\n"
             "  -d, --data DIR        Use the node whose data directory is DIR.\n"
             "\n"
             "'modified' is the time of storing. 'source' gives the type, mode and modification time of the\n"
             "original file. The content of a symbolic link is its target. Files with the same content have the\n"
             "same digest, except for composed files (see 'shoal compose').\n"
             "\n"
             "'kept by' and 'replicas' list the nodes assigned to the name, and 'chunk_replicas_min' is the\n"
             "fewest nodes assigned to any chunk. A node that was unreachable may not have its replica yet.\n",
    .run = stat_run,
};
