/* shoal mount: makes a bucket a directory of this machine. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/mount/session.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/bucket/sse.h"
#include "cli/bucket/keys.h"
#include "cli/term/connect.h"
#include "cli/term/fs_call.h"
#include "cli/term/logs.h"
#include "cli/term/options.h"
#include "crypto/errors.h"

#define WAIT_EVERY_MS 1000

struct mount_command {
    struct mount_params session;
    const char *snapshot;
    bool waits;
};

static int call_source(const struct mount_params *params, enum shoal_fs_kind kind,
                       const struct shoal_fs_result **ret_result) {
    const struct shoal_fs_options options = {
        .size = sizeof(options), .snapshot = params->snapshot, .directory = params->subdirectory};
    return fs_call_or_report(params->shoal, params->bucket, &options, (struct shoal_fs_call){.kind = kind}, ret_result);
}

static int find_fs_snapshot(struct mount_params *params, const char *name) {
    const struct shoal_fs_result *result = NULL;
    TRY(call_source(params, SHOAL_FS_SNAPSHOTS, &result));
    for (uint64_t i = 0; i < result->number; i++) {
        if (strcmp(result->snapshots[i].name, name) == 0) {
            params->snapshot = result->snapshots[i].number;
        }
    }
    if (params->snapshot == 0) {
        cli_error("mount: bucket %s has no snapshot '%s'; see 'shoal snapshot ls %s'", params->bucket, name,
                  params->bucket);
        return CLI_NOT_FOUND;
    }
    params->read_only = true;
    return CLI_DONE;
}

/* Any request on a file reports a missing or wrong key, which a mount could only turn into an errno. */
static int check_key(const struct mount_params *params) {
    char name[SHOAL_BUCKET_MAX + sizeof("/x")];
    struct shoal_key_id id;
    bool is_encrypted = false;
    const int exit_code = bucket_keys_find_id(params->shoal, params->bucket, &id, &is_encrypted);
    (void)snprintf(name, sizeof(name), "%s/x", params->bucket);
    if (!is_encrypted && !bucket_keys_may_have(params->bucket)) {
        return exit_code;
    }
    const int rc = shoal_finish(shoal_stat(params->shoal, name, NULL));
    if (rc == 0 || rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_CORRUPT) {
        return exit_code;
    }
    return cli_report_last(rc);
}

static bool may_write(const struct shoal_client *rights, const struct mount_params *params) {
    char folder[SHOAL_BUCKET_MAX + SHOAL_KEY_MAX + 2];
    (void)snprintf(folder, sizeof(folder), "%s/%s%s", params->bucket, params->subdirectory ? params->subdirectory : "",
                   params->subdirectory ? "/" : "");
    for (size_t i = 0; i < rights->write_prefix_count; i++) {
        if (strncmp(rights->write_prefixes[i], folder, strlen(rights->write_prefixes[i])) == 0) {
            return true;
        }
    }
    return rights->access != SHOAL_ACCESS_READ;
}

/* The kernel then refuses an open for writing. Otherwise only the close would fail. */
static void follow_rights(struct mount_params *params) {
    if (params->read_only || !shoal_is_remote(params->shoal)) {
        return;
    }
    const struct shoal_client *rights = NULL;
    struct shoal_op *op = shoal_rights(params->shoal);
    if (shoal_rights_result(op, &rights) == 0 && !may_write(rights, params)) {
        params->notice = "this login has only read access, so the bucket is mounted read-only";
        params->read_only = true;
    }
    shoal_op_free(op);
}

static int find_bucket(struct mount_params *params) {
    const struct shoal_bucket *unused = NULL;
    bool is_fs = false;
    int exit_code = fs_check_layout(params->shoal, params->bucket, &is_fs);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (is_fs) {
        follow_rights(params);
        return CLI_DONE;
    }

    struct shoal_op *op = shoal_bucket_list(params->shoal, params->bucket);
    int rc = shoal_bucket_next(op, &unused);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        cli_error("mount: there is no bucket %s; create it with 'shoal bucket create %s layout=fs'", params->bucket,
                  params->bucket);
        exit_code = CLI_NOT_FOUND;
    } else {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    TRY(check_key(params));
    if (!params->read_only) {
        params->notice =
            "this is an ordinary bucket, so it is mounted read-only; for a writable copy, run 'shoal bucket "
            "create NEW layout=fs', mount NEW, and copy the files into it with 'cp -a'";
    }
    params->is_flat = true;
    params->read_only = true;
    return CLI_DONE;
}

static int find_subdirectory(struct mount_params *params) {
    const struct shoal_fs_result *result = NULL;
    TRY(call_source(params, SHOAL_FS_ATTACH, &result));
    if (result->error != 0) {
        cli_error("mount: %s/%s: %s; name a directory that exists, without '.', '..' or symbolic links", params->bucket,
                  params->subdirectory, strerror(result->error));
        return result->error == ENOENT ? CLI_NOT_FOUND : CLI_FAILED;
    }
    params->top = result->stat.inode;
    follow_rights(params);
    return CLI_DONE;
}

static int try_source(struct mount_command *c) {
    if (c->snapshot) {
        TRY(find_fs_snapshot(&c->session, c->snapshot));
    }
    if (c->session.subdirectory) {
        return find_subdirectory(&c->session);
    }
    if (c->snapshot) {
        return CLI_DONE;
    }
    return find_bucket(&c->session);
}

/* When all machines start together, the node is reachable before the bucket has a quorum. */
static int find_source(struct mount_command *c) {
    for (;;) {
        const int exit_code = try_source(c);
        if (exit_code != CLI_UNAVAILABLE || !c->waits) {
            return exit_code;
        }
        (void)poll(NULL, 0, WAIT_EVERY_MS);
    }
}

/* A mount in the background leaves its working directory, and must still find its node after a restart. */
static void make_absolute(char dir[CLI_DIR_MAX]) {
    if (dir[0] == '/') {
        return;
    }
    char *absolute = realpath(dir, NULL);
    if (absolute) {
        (void)snprintf(dir, CLI_DIR_MAX, "%s", absolute);
    }
    free(absolute);
}

/* A file system is written in blocks, and the format of SSE-S3 encrypts a file as a whole. */
static int refuse_plain_text(const struct mount_params *params) {
    int sse;
    TRY(bucket_sse_find(params->shoal, params->bucket, &sse));
    if (sse == SHOAL_SSE_OFF) {
        return CLI_DONE;
    }
    cli_error("mount: bucket %s has server-side encryption, and a mount would write plain text; add --read-only, or "
              "run 'shoal bucket set %s sse=off'",
              params->bucket, params->bucket);
    return CLI_FAILED;
}

static void split_source(char *source, struct mount_params *params) {
    fs_trim_slashes(source);
    params->bucket = strsep(&source, "/");
    params->subdirectory = source;
}

static int mount_run(struct cli_args *args) {
    struct mount_command c = {.session.top = SHOAL_FS_ROOT};
    struct mount_params *params = &c.session;
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 2, 2, "BUCKET DIRECTORY") == CLI_STOP) {
        return args->exit;
    }

    split_source(args->operands[0], params);
    params->directory = args->operands[1];
    if (params->foreground) {
        cli_logs_open();
    } else {
        make_absolute(args->dir);
    }
    if (c.waits) {
        TRY(cli_await_swarm(args, &params->shoal));
    } else {
        TRY(cli_connect(args, &(const struct cli_connect_params){.no_thread = true, .any_node = true}, -1,
                        &params->shoal));
    }
    if (!params->shoal) {
        return CLI_FAILED; /* a signal has ended the wait */
    }

    int exit_code = find_source(&c);
    if (exit_code == CLI_DONE && !params->read_only && !c.snapshot) {
        exit_code = refuse_plain_text(params);
    }
    if (exit_code != CLI_DONE) {
        goto done;
    }
    params->is_reader = params->read_only && !c.snapshot && !params->is_flat;
    exit_code = session_run(params);
done:
    shoal_close(params->shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"foreground", 'f', NULL,
     "Keep running until the file system is unmounted, and print errors instead of logging them.",
     CLI_FLAG(struct mount_command, session.foreground)},
    {"read-only", 'r', NULL, "Refuse all changes.", CLI_FLAG(struct mount_command, session.read_only)},
    {"snapshot", 0, "NAME", "Mount this snapshot, read-only.", CLI_TEXT(struct mount_command, snapshot)},
    {"no-acl", 0, NULL, "Ignore ACLs, and check only modes.", CLI_FLAG(struct mount_command, session.no_acls)},
    {"wait", 0, NULL, "Wait for a node and a quorum, instead of failing.", CLI_FLAG(struct mount_command, waits)},
    {"metrics-listen", 0, "ADDRESS", "Serve Prometheus metrics at http://HOST:PORT/_shoal/metrics.",
     CLI_TEXT(struct mount_command, session.metrics_listen)},
    {"options", 'o', "LIST", "Pass options of mount.fuse3(8) to the kernel, such as allow_other,suid,dev.",
     CLI_TEXT(struct mount_command, session.options)},
    {0}};

const struct cli_command command_mount = {
    .name = "mount",
    .summary = "mount a bucket as a file system",
    .synopsis = "  shoal mount [-d DIR] [-f] [-r] [--snapshot NAME] [OPTION...] BUCKET[/PATH] DIRECTORY\n",
    .options = options,
    .nonempty_values = true,
    .description =
        "Create the bucket with 'shoal bucket create BUCKET layout=fs'. Any number of machines may mount it.\n"
        "The command returns when the file system is ready. Unmount it with 'umount DIRECTORY', or without\n"
        "root with 'fusermount3 -u DIRECTORY'.\n\n"
        "close and fsync return once a majority of the replicas has the data. A later open on any machine sees\n"
        "it. flock and fcntl locks hold between machines. Without a quorum, calls wait.\n\n"
        "With a PATH, only that directory is mounted, and a login needs rights only on BUCKET/PATH/.\n"
        "An ordinary bucket is mounted read-only. In /etc/fstab, the source is shoal:BUCKET and the type is shoal.\n\n"
        "Example:\n\n"
        "    shoal mount home /mnt/home\n",
    .run = mount_run,
};
