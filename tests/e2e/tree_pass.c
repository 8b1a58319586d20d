/* tree_pass DATA_DIRECTORY SOURCE TARGET PATH...: one pass of 'sync --delete' over these paths alone. A side that
 * starts with a slash is a directory, and a path that starts with '=' is shallow. It prints the listed source entries,
 * and then the paths that have failed.
 *
 * $FROM_SWARM and $UPDATE stand for those options of sync, and $KEEP_ENCRYPTED omits --decrypt. The shell commands
 * $AFTER_LIST and $AFTER_OPEN run once, when the source has been listed and when its first file has been opened. */
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/tree/copy/kind.h"
#include "crypto/check.h"

#define FIRST_PATH 4

struct hooks {
    const struct tree_kind_ops *kind;
    _Atomic(char *) after_list, after_open;
};

static void run_once(_Atomic(char *) *hook) {
    char shell[] = "sh", option[] = "-ec";
    char *command = atomic_exchange(hook, NULL);
    pid_t pid;
    int status;
    if (command) {
        CHECK(posix_spawnp(&pid, shell, NULL, NULL, (char *[]){shell, option, command, NULL}, environ) == 0);
        CHECK(waitpid(pid, &status, 0) == pid && status == 0);
    }
}

static int list_with_hook(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out) {
    struct hooks *hooks = side->transfer->pass->ctx;
    const int exit_code = hooks->kind->list(side, scope, out);
    run_once(&hooks->after_list);
    return exit_code;
}

static int open_with_hook(struct tree_file *file) {
    struct hooks *hooks = file->side->transfer->pass->ctx;
    const int exit_code = hooks->kind->open(file);
    if (!file->entry->is_directory) {
        run_once(&hooks->after_open);
    }
    return exit_code;
}

static struct tree tree_named(struct cli_args *args, const char *root) {
    return root[0] == '/' ? tree_of_directory(root) : tree_of_folder(args, root);
}

static void print_listed(void *ctx, const struct transfer *t, struct tree_entry *entry) {
    (void)t;
    (void)ctx;
    printf("listed %s\n", entry->path);
}

static void print_failed(void *ctx, const char *path) {
    (void)ctx;
    printf("failed %s\n", path);
}

int main(int argc, char **argv) {
    struct cli_args args = {.command = &command_sync};
    struct tree_options options;
    CHECK(argc >= FIRST_PATH);
    (void)snprintf(args.dir, sizeof(args.dir), "%s", argv[1]);
    struct cli_args login = {.command = &command_sync, .swarm = getenv("FROM_SWARM"), .remote = true};
    struct tree source = tree_named(login.swarm ? &login : &args, argv[2]), target = tree_named(&args, argv[3]);
    tree_options_init(&options, &args, target.swarm ? PLAN_STORE : PLAN_RESTORE);
    options.plan.skip_unchanged = options.plan.delete_extra = true;
    options.decrypts = getenv("KEEP_ENCRYPTED") == NULL;
    options.plan.keeps_newer = getenv("UPDATE") != NULL;
    if (source.swarm && target.swarm) {
        options.plan.direction = PLAN_COPY;
        CHECK(tree_pair_folders(&options, &source, &target) == CLI_DONE);
    }

    struct hooks hooks = {source.kind, getenv("AFTER_LIST"), getenv("AFTER_OPEN")};
    struct tree_kind_ops hooked = *source.kind;
    hooked.list = list_with_hook;
    hooked.open = open_with_hook;
    if (hooks.after_list || hooks.after_open) {
        source.kind = &hooked;
    }

    struct tree_path *paths = calloc((size_t)argc, sizeof(*paths));
    struct tree_pass pass = {
        .paths = paths, .interrupt_fd = -1, .listed = print_listed, .failed = print_failed, .ctx = &hooks};
    CHECK(paths);
    for (int i = FIRST_PATH; i < argc; i++) {
        const bool is_shallow = argv[i][0] == '=';
        paths[pass.path_count++] = (struct tree_path){.path = argv[i] + is_shallow, .is_shallow = is_shallow};
    }
    const int exit_code = tree_sync(&options, &source, &target, &pass);
    free(paths);
    return exit_code;
}
