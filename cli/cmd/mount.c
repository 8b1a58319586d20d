/* shoal mount: makes a bucket with the layout fs a directory of this machine. */
#include <signal.h>
#include <string.h>

#include "cli/gateways/mount/session.h"
#include "cli/term/connect.h"
#include "cli/term/fs_call.h"
#include "cli/term/options.h"

struct mount_command {
    struct mount_params session;
    const char *snapshot;
    bool waits;
};

static int find_snapshot(struct mount_params *p, const char *name) {
    const struct shoal_fs_result *r = NULL;
    int exit_code = fs_call_or_report(p->shoal, p->bucket, (struct shoal_fs_call){.kind = SHOAL_FS_SNAPSHOTS}, &r);
    for (uint64_t i = 0; exit_code == CLI_DONE && name && i < r->number; i++) {
        p->snapshot = strcmp(r->snapshots[i].name, name) == 0 ? r->snapshots[i].number : p->snapshot;
    }
    if (exit_code == CLI_DONE && name && p->snapshot == 0) {
        cli_error("mount: bucket %s has no snapshot '%s'; see 'shoal snapshot ls %s'", p->bucket, name, p->bucket);
        return CLI_NOT_FOUND;
    }
    p->read_only |= name != NULL;
    return exit_code;
}

static int mount_run(struct cli_args *args) {
    struct mount_command c = {0};
    struct mount_params *p = &c.session;
    if (cli_parse(args, &c) == CLI_STOP || cli_expect_operands(args, 2, 2) == CLI_STOP) {
        return args->exit;
    }
    const size_t size = strlen(args->operands[0]);
    if (size > 1 && args->operands[0][size - 1] == '/') {
        args->operands[0][size - 1] = '\0';
    }
    p->bucket = args->operands[0];
    p->directory = args->operands[1];
    int exit_code = c.waits ? cli_await_swarm(args, &p->shoal)
                            : cli_connect(args, &(const struct cli_connect_params){.no_thread = true}, -1, &p->shoal);
    exit_code = exit_code || p->shoal ? exit_code : CLI_FAILED;
    exit_code = exit_code ? exit_code : find_snapshot(p, c.snapshot); /* it also checks the bucket */
    exit_code = exit_code ? exit_code : session_run(p);
    shoal_close(p->shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"foreground", 'f', NULL,
     "Keep running until the file system is unmounted, and print errors instead of logging them.",
     CLI_FLAG(struct mount_command, session.foreground)},
    {"read-only", 'r', NULL, "Refuse all changes.", CLI_FLAG(struct mount_command, session.read_only)},
    {"snapshot", 0, "NAME", "Mount this snapshot, read-only.", CLI_TEXT(struct mount_command, snapshot)},
    {"wait", 0, NULL, "Wait until a node is reachable, instead of failing.", CLI_FLAG(struct mount_command, waits)},
    {"options", 'o', "LIST", "Pass options of mount.fuse3(8) to the kernel, such as allow_other,suid,dev.",
     CLI_TEXT(struct mount_command, session.options)},
    {0}};

const struct cli_command command_mount = {
    .name = "mount",
    .summary = "mount a bucket as a file system",
    .synopsis = "  shoal mount [-d DIR] [-f] [-r] [--snapshot NAME] [--wait] [-o LIST] BUCKET DIRECTORY\n",
    .options = options,
    .nonempty_values = true,
    .description =
        "Create the bucket with 'shoal bucket create BUCKET layout=fs'. Any number of machines may mount it.\n"
        "The command returns when the file system is ready. Unmount it with 'umount DIRECTORY', or without\n"
        "root with 'fusermount3 -u DIRECTORY'.\n\n"
        "close and fsync return once a majority of the replicas has the data. A later open on any machine sees\n"
        "it. flock and fcntl locks hold between machines. Without a quorum, calls wait.\n\n"
        "Example:\n\n"
        "    shoal mount home /mnt/home\n",
    .run = mount_run,
};
