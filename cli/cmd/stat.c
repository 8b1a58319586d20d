/* shoal stat: shows the metadata of one stored file. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"
#include "cli/term/name_hints.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "cli/tree/list/file_json.h"
#include "cli/tree/plan/metadata.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/digest.h"
#include "cli/term/connect.h"
#include "crypto/errors.h"

static void stat_print_replicas(const struct shoal_file *file) {
    for (size_t i = 0; i < file->replica_count; i++) {
        printf("%s%u", i > 0 ? ", " : "", file->replicas[i]);
    }
}

static void stat_print_attributes(const struct shoal_file *file) {
    const struct shoal_attributes *attributes = &file->attributes;
    char mode[FILE_MODE_SIZE], changed[FORMAT_TIME_MAX], until[FORMAT_TIME_MAX];
    struct file_metadata metadata;
    if (file_source(attributes, mode, changed)) {
        printf("source    a %s of mode %s, changed %s\n", file_source_type(attributes), mode, changed);
    }
    metadata_decode(attributes, &metadata);
    if (metadata.flags & METADATA_OWNER) {
        printf("owner     %u:%u\n", metadata.uid, metadata.gid);
    }

    metadata_release(&metadata);
    if (file->lock.retention != SHOAL_RETENTION_NONE) {
        format_time(file->lock.until_ms, until);
        printf("locked    in %s mode until %s\n", file_retention_name(&file->lock), until);
    }
    if (file->lock.legal_hold) {
        puts("locked    by a legal hold");
    }

    for (size_t i = 0; i < file->meta_count; i++) {
        printf("meta      ");
        format_name(stdout, file->meta[i].key, strlen(file->meta[i].key));
        putchar('=');
        format_name(stdout, file->meta[i].value, strlen(file->meta[i].value));
        putchar('\n');
    }
}

static void stat_print_text(const struct shoal_file *file, const char *version, const char *modified) {
    char size[FORMAT_SIZE_MAX], digest[HEX_SIZE(DIGEST_SIZE)];
    format_size(file->size, size);
    hex_encode(file->digest.bytes, sizeof(file->digest.bytes), digest);
    printf("name      ");
    format_name(stdout, file->name, strlen(file->name));
    printf("\nsize      %llu bytes (%s)\nmodified  %s\nversion   %s\ndigest    %s%s\n", (unsigned long long)file->size,
           size, modified, version, digest, file->composed ? " (composed: not what 'shoal digest' prints)" : "");
    if (file->has_sse) {
        printf("encrypted with %s; the digest is that of the ciphertext\n", file_encryption_name(file));
    } else if (file->is_sealed) {
        puts("encrypted with the key of its bucket");
    }

    stat_print_attributes(file);
    if (file->is_inline) {
        printf("chunks    0 (stored with the name)\n");
    } else {
        printf("chunks    %u%s, each with a copy or a shard on %u node%s or more\n", file->chunks,
               file->composed ? " or more" : "", file->chunk_replicas_min, file->chunk_replicas_min == 1 ? "" : "s");
    }
    printf("arc       %u\nkept by   node%s ", file->arc, file->replica_count == 1 ? "" : "s");
    stat_print_replicas(file);
    if (file->leader != 0) {
        printf("; led by node %u\n", file->leader);
    } else {
        printf("; no leader is known\n");
    }
}

static int stat_print(const struct cli_args *args, const char *name, struct shoal_op *op) {
    const bool json = cli_given(args, "json");
    char version[HEX_SIZE(VERSION_SIZE)], modified[FORMAT_TIME_MAX];
    const struct shoal_file *file;
    int rc = shoal_file_info(op, &file);
    if (rc != 0) {
        return hint_report(args, name, op, rc);
    }

    hex_encode(file->version.bytes, sizeof(file->version.bytes), version);
    format_time(file->modified_ms, modified);
    if (json) {
        struct json_writer writer = json_begin_object(stdout);
        file_json_details(&writer, file);
        json_end(&writer);
    } else {
        stat_print_text(file, version, modified);
    }
    return cli_finish_output();
}

struct stat_command {
    struct shoal_version version;
    uint64_t at_ms;
};

static int stat_file(const struct cli_args *args, struct stat_command *c, struct shoal *shoal, const char *name) {
    if (c->at_ms != LISTING_NOW) {
        TRY(timed_find(args, shoal, name, c->at_ms, &c->version, NULL));
    }
    return stat_print(args, name, shoal_stat(shoal, name, &c->version));
}

static int stat_run(struct cli_args *args) {
    struct stat_command c = {.at_ms = LISTING_NOW};
    const char *name;
    struct shoal *shoal;
    char stored[NAMES_TEXT_SIZE];
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    if (cli_given(args, "version") && cli_given(args, "at")) {
        return cli_refuse(args, "stat: give either --version or --at");
    }
    if (cli_need_operands(args, 1, 1, "NAME") == CLI_STOP) {
        return args->exit;
    }
    if (names_read_stored(args, args->operands[0], stored, &name) == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = stat_file(args, &c, shoal, name);
    shoal_close(shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"version", 0, "V", "Show the kept version V (see 'shoal ls --versions').",
     NAMES_VERSION(struct stat_command, version)},
    {"at", 0, "TIME", "Show the version that the file had at TIME, such as '2026-01-31 14:00' or '2h ago'.",
     CLI_FIELD(listing_read_time, uint64_t, struct stat_command, at_ms)},
    {"json", 0, NULL,
     "Print {name, size, modified, version, digest, composed, chunks, inline, arc, leader, replicas, "
     "chunk_replicas_min, type, mode, changed, uid, gid, meta}. An object lock adds {retention, retain_until, "
     "legal_hold}. An encrypted file adds {encryption}: SSE-S3, SSE-C or client.",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_stat = {
    .name = "stat",
    .summary = "show the details of a stored file",
    .synopsis = "  shoal stat [-d DIR] [--version V | --at TIME] [--json] NAME\n",
    .options = options,
    .description =
        "'modified' is the time of storing. 'source' gives the type, mode and modification time of the\n"
        "original file. The content of a symbolic link is its target. Files with the same content have the\n"
        "same digest, except for composed files (see 'shoal compose').\n\n"
        "'kept by' and 'replicas' list the nodes assigned to the name, and 'chunk_replicas_min' is the\n"
        "fewest nodes assigned to any chunk. A node that was unreachable may not have its replica yet.\n"
        "In a coded bucket, a node may hold only a shard of a chunk; a majority of the shards rebuilds it.\n",
    .run = stat_run,
};
