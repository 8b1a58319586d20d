/* shoal snapshot: manages the snapshots of a bucket with the layout fs. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/fs_call.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define SMALL_WRITES_MAX ((uint64_t)2 << 30) /* the content that a tree keeps in its records, and not in chunks */
#define RECORDS_PER_FILE_BYTES 512

static void print_fs_snapshots(const struct shoal_fs_result *result, bool json) {
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    for (uint64_t i = 0; i < result->number; i++) {
        const struct shoal_fs_snapshot *snapshot = &result->snapshots[i];
        char created[FORMAT_TIME_MAX], size[FORMAT_SIZE_MAX];
        if (json) {
            json_open_object(&list, NULL);
            JSON_PUT(&list, json_text("name", snapshot->name), json_time("created", snapshot->created_ms),
                     json_uint("files", snapshot->inodes), json_uint("size", snapshot->bytes));
            json_close(&list);
            continue;
        }
        format_time(snapshot->created_ms, created);
        format_size(snapshot->bytes, size);
        printf("%s  %10" PRIu64 "  %10s  ", created, snapshot->inodes, size);
        format_name(stdout, snapshot->name, strlen(snapshot->name));
        putchar('\n');
    }

    if (json) {
        json_end(&list);
    }
}

static const char *reason_of(int error) {
    switch (error) {
    case EEXIST:
        return "a snapshot has this name; choose another, or remove it";
    case ENOENT:
        return "no such snapshot; see 'shoal snapshot ls'";
    case EAGAIN:
        return "the bucket is being rolled back to this snapshot; retry afterwards";
    case ENOSPC:
        return "the bucket has 1024 snapshots; remove one";
    case EINVAL:
    case ENAMETOOLONG:
        return "a name is 1 to 63 bytes of UTF-8 without a slash";
    default:
        return strerror(error);
    }
}

static int refuse(const struct cli_args *args, int error) {
    const char *name = args->operand_count > 2 ? args->operands[2] : "";
    cli_error("snapshot %s %s%s%s: %s", args->operands[0], args->operands[1], name[0] != '\0' ? " " : "", name,
              reason_of(error));
    if (error == ENOENT) {
        return CLI_NOT_FOUND;
    }
    if (error == EEXIST) {
        return CLI_PRECONDITION;
    }
    return CLI_FAILED;
}

static bool find_kind(const char *verb, uint32_t *ret_kind) {
    static const struct {
        const char *verb;
        enum shoal_fs_kind kind;
    } actions[] = {{"create", SHOAL_FS_SNAPSHOT},
                   {"ls", SHOAL_FS_SNAPSHOTS},
                   {"rm", SHOAL_FS_SNAPSHOT_REMOVE},
                   {"rollback", SHOAL_FS_ROLLBACK}};
    for (size_t i = 0; i < COUNT_OF(actions); i++) {
        if (strcmp(verb, actions[i].verb) == 0) {
            *ret_kind = actions[i].kind;
            return true;
        }
    }
    return false;
}

/* Returns SHOAL_USABLE_UNKNOWN if no node reports its free space. */
static uint64_t least_free_bytes(struct shoal *shoal) {
    const struct shoal_swarm *swarm = NULL;
    struct shoal_op *op = shoal_status_get(shoal, true);
    uint64_t least = SHOAL_USABLE_UNKNOWN;
    if (shoal_status_result(op, &swarm) == 0) {
        for (size_t i = 0; i < swarm->node_count; i++) {
            least = MIN(least, swarm->nodes[i]->usable);
        }
    }
    shoal_op_free(op);
    return least;
}

/* At worst a rollback writes all records of the snapshot again. If that fills the disks, the bucket waits for the
 * removal of the newer snapshots. Returns an exit code. */
static int check_free_space(struct shoal *shoal, const char *bucket, const char *name) {
    const struct shoal_fs_result *list = NULL;
    const uint64_t free_bytes = least_free_bytes(shoal);
    uint64_t needed_bytes = 0;
    if (free_bytes == SHOAL_USABLE_UNKNOWN) {
        return CLI_DONE;
    }
    TRY(fs_call_or_report(shoal, bucket, NULL, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOTS}, &list));
    for (uint64_t i = 0; i < list->number; i++) {
        const struct shoal_fs_snapshot *snapshot = &list->snapshots[i];
        if (strcmp(snapshot->name, name) == 0) {
            needed_bytes = MIN(snapshot->bytes, SMALL_WRITES_MAX) + snapshot->inodes * RECORDS_PER_FILE_BYTES;
        }
    }
    if (needed_bytes <= free_bytes) {
        return CLI_DONE;
    }

    char needed[FORMAT_SIZE_MAX], left[FORMAT_SIZE_MAX];
    format_size(needed_bytes, needed);
    format_size(free_bytes, left);
    cli_error("snapshot rollback %s: it may need %s on each replica, and a node has %s free; remove newer files with "
              "'shoal rm --now', or use --force and risk that you must remove the newer snapshots to finish",
              bucket, needed, left);
    return CLI_FAILED;
}

static int snapshot_run(struct cli_args *args) {
    const struct shoal_fs_result *result = NULL;
    struct shoal *shoal = NULL;
    if (cli_parse(args, NULL) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 2, 3, "create, ls, rm or rollback, and BUCKET") == CLI_STOP) {
        return args->exit;
    }

    const char *verb = args->operands[0];
    struct shoal_fs_call call = {0};
    if (!find_kind(verb, &call.kind)) {
        return cli_refuse(args, "snapshot: unknown action '%s': use create, ls, rm or rollback", verb);
    }
    const bool lists = call.kind == SHOAL_FS_SNAPSHOTS;
    const int operands = lists ? 2 : 3;
    if (cli_need_operands(args, operands, operands, "BUCKET NAME") == CLI_STOP) {
        return args->exit;
    }

    fs_trim_slashes(args->operands[1]);
    if (!lists) {
        call.name = args->operands[2];
    }
    TRY(cli_connect(args, NULL, -1, &shoal));
    int exit_code = CLI_DONE;
    if (call.kind == SHOAL_FS_ROLLBACK && !cli_given(args, "force")) {
        exit_code = check_free_space(shoal, args->operands[1], call.name);
    }
    if (exit_code != CLI_DONE) {
        goto done;
    }
    exit_code = fs_call_or_report(shoal, args->operands[1], NULL, call, &result);
    if (exit_code != CLI_DONE) {
        goto done;
    }

    if (result->error != 0) {
        exit_code = refuse(args, result->error);
    } else if (call.kind == SHOAL_FS_ROLLBACK && result->number > 0) {
        cli_error("snapshot rollback %s: %" PRIu64
                  " corrupt records were not rolled back; compare the bucket with a backup",
                  args->operands[1], result->number);
        exit_code = CLI_FAILED;
    } else if (lists) {
        print_fs_snapshots(result, cli_given(args, "json"));
        exit_code = cli_finish_output();
    }
done:
    shoal_close(shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"json", 0, NULL, "Print [{name, created, files, size}].", CLI_NO_FIELD},
    {"force", 0, NULL, "Roll back even if a node may lack the free space to finish.", CLI_NO_FIELD},
    {0}};

const struct cli_command command_snapshot = {
    .name = "snapshot",
    .summary = "take, list, remove and roll back to snapshots of a file system",
    .synopsis = "  shoal snapshot [-d DIR] create BUCKET NAME\n"
                "  shoal snapshot [-d DIR] [--json] ls BUCKET\n"
                "  shoal snapshot [-d DIR] rm BUCKET NAME\n"
                "  shoal snapshot [-d DIR] [--force] rollback BUCKET NAME\n",
    .options = options,
    .description =
        "A snapshot keeps a bucket with layout=fs as it is at one moment, with every write that was closed or\n"
        "synced by then. Taking one copies nothing. It uses space as files change, and that does not count\n"
        "against the bucket's quota. Read it with 'shoal mount --snapshot NAME'.\n\n"
        "'rollback' discards every change since the snapshot, and keeps all snapshots. To be able to return,\n"
        "take another one first. Mounts wait meanwhile, and the swarm finishes an interrupted rollback.\n\n"
        "'ls' prints the time, the number of files and directories, their size, and the name.\n",
    .keeps_history = true,
    .run = snapshot_run,
};
