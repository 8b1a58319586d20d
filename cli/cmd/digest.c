/* shoal digest: computes the digest that 'shoal stat' would show for a local file. It needs no node. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/term/options.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/term/format.h"
#include "cli/term/local_args.h"

/* Files in /proc and /sys occupy no blocks, and their content does not have the size that they report. */
static int print_digest(const char *path) {
    struct stat st;
    struct digest digest;
    char text[HEX_SIZE(DIGEST_SIZE)];
    int fd = STDIN_FILENO;
    if (strcmp(path, "-") != 0) {
        fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    }

    int rc;
    if (fd < 0 || fstat(fd, &st) != 0) {
        rc = errno;
    } else if (S_ISCHR(st.st_mode) && fd != STDIN_FILENO) {
        cli_error("%s: a character device may never end: pipe it into 'shoal digest -'", path);
        close(fd);
        return CLI_FAILED;
    } else {
        bool has_size = fd != STDIN_FILENO && S_ISREG(st.st_mode) && st.st_blocks > 0;
        rc = digest_file(fd, has_size ? (uint64_t)st.st_size : DIGEST_TO_END, &digest);
    }
    if (fd > STDIN_FILENO) {
        close(fd);
    }
    if (rc != 0) {
        cli_error("%s: %s", path, strerror(rc));
        return CLI_FAILED;
    }

    hex_encode(digest.bytes, sizeof(digest.bytes), text);
    printf("%s  ", text);
    format_name(stdout, path, strlen(path));
    putchar('\n');
    return CLI_DONE;
}

static int digest_run(struct cli_args *args) {
    int exit_code = CLI_DONE;
    args->dir[0] = '.'; /* none is needed */
    if (cli_parse(args, NULL) == CLI_STOP) {
        return args->exit;
    }
    if (cli_need_operands(args, 1, args->argc, "FILE...") == CLI_STOP) {
        return args->exit;
    }
    if (local_expand_operands(args, args->operand_count) == CLI_STOP) {
        return args->exit;
    }

    for (int i = 0; i < args->operand_count; i++) {
        int file_exit = print_digest(args->operands[i]);
        if (exit_code == CLI_DONE) {
            exit_code = file_exit;
        }
    }
    int output_exit = cli_finish_output();
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return output_exit;
}

const struct cli_command command_digest = {
    .name = "digest",
    .summary = "print the digest of a local file",
    .synopsis = "  shoal digest FILE...\n",
    .location_help = "Do nothing. Scripts may pass this option to every command.",
    .description =
        "The digest equals the one that 'shoal stat' and 'shoal ls --digest' show for a stored file with the\n"
        "same content. FILE may be - for standard input. No node is needed.\n",
    .run = digest_run,
};
