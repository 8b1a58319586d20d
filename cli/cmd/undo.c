/* shoal undo: restores replaced or removed files. */
#include "cli/tree/batch.h"
#include "cli/term/name_args.h"

enum { OPTION_VERSION = 256 };

/* Restores the newest version of each removed name, unless the name is stored again meanwhile. */
static bool restore(const void *ctx, const struct shoal_file *e, bool first, bool gone,
                    struct shoal_change_options *out) {
    (void)ctx;
    (void)e;
    out->if_absent = true;
    return first && gone;
}

static int undo_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"recursive", no_argument, NULL, 'r'},
                                            {"version", required_argument, NULL, OPTION_VERSION},
                                            {0}};
    struct cli_args args = {.command = &command_undo,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS "r",
                            .long_options = options};
    struct shoal_change_options how = {.size = sizeof(how)};
    bool recursive = false, versioned = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP ||
            (option == OPTION_VERSION && names_check_version(&args, optarg, &how.version) == CLI_STOP)) {
            return args.exit;
        }
        recursive |= option == 'r';
        versioned |= option == OPTION_VERSION;
    }
    if (recursive && versioned) {
        (void)cli_refuse(&args, "undo: --version cannot be used with -r");
        return args.exit;
    }
    if (cli_expect_operands(&args, 1, recursive || versioned ? 1 : argc) == CLI_STOP) {
        return args.exit;
    }
    if (recursive) {
        return batch_run(
            &args,
            &(const struct batch_params){
                .verb = "restore", .done = "restored", .versions = true, .change = shoal_restore, .request = restore});
    }
    return batch_run_operands(&args, shoal_restore, &how);
}

const struct cli_command command_undo = {
    .name = "undo",
    .summary = "restore a file that was replaced, moved or removed",
    .usage = "  shoal undo [-d DIR] NAME...\n"
             "  shoal undo [-d DIR] --version V NAME\n"
             "  shoal undo [-d DIR] -r FOLDER\n"
             "\n"
             "  --version V           Restore version V, not the most recent one (see 'shoal ls --versions').\n"
             "  -r, --recursive       Restore every removed file in FOLDER. Existing files stay as they are.\n"
             "  -d, --data DIR        Use the node whose data directory is DIR.\n"
             "\n"
             "If the name has a current file, that file becomes a kept version, so a second undo restores it.\n"
             "\n"
             "By default a bucket keeps one old version for one hour, or less when a disk is nearly full; see\n"
             "'shoal bucket stat'. With that default, a version that is replaced within five seconds is not kept\n"
             "if an older one is.\n"
             "\nExample:\n\n"
             "    shoal undo docs/report.pdf\n",
    .run = undo_run,
};
