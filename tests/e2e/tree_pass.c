/* tree_pass DATA_DIRECTORY SOURCE TARGET PATH...: one pass of 'sync --delete' over these paths alone. A side that
 * starts with a slash is a directory, and a path that starts with '=' is shallow. It prints the listed source entries,
 * and then the paths that have failed. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/tree/tree.h"
#include "crypto/check.h"

#define FIRST_PATH 4

static struct tree tree_named(struct cli_args *args, const char *root) {
    return root[0] == '/' ? tree_of_directory(root) : tree_of_folder(args, root);
}

static void print_listed(void *ctx, const struct tree_entry *entry) {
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
    struct tree source = tree_named(&args, argv[2]), target = tree_named(&args, argv[3]);
    tree_options_init(&options, &args, target.swarm ? PLAN_STORE : PLAN_RESTORE);
    options.plan.skip_unchanged = options.plan.delete_extra = options.decrypts = true;
    if (source.swarm && target.swarm) {
        options.plan.direction = PLAN_COPY;
        CHECK(tree_pair_folders(&options, &source, &target) == CLI_DONE);
    }

    struct tree_path *paths = calloc((size_t)argc, sizeof(*paths));
    struct tree_pass pass = {.paths = paths, .interrupt_fd = -1, .listed = print_listed, .failed = print_failed};
    CHECK(paths);
    for (int i = FIRST_PATH; i < argc; i++) {
        const bool is_shallow = argv[i][0] == '=';
        paths[pass.path_count++] = (struct tree_path){argv[i] + is_shallow, is_shallow};
    }
    const int exit_code = tree_sync(&options, &source, &target, &pass);
    free(paths);
    return exit_code;
}
