/* The options of sync that concern mirrors. */
#include "cli/gateways/http/metrics_server.h"
#include "cli/sync/watch/mirror.h"
#include "crypto/digest.h"

#define RESCAN_MIN_MS 1000

static int read_source_id(const struct cli_value *v) {
    struct mirror_options *options = v->state;
    if (hex_decode(v->text, sizeof(options->source_id.bytes), options->source_id.bytes) != 0) {
        return cli_refuse(v->args, "sync: --source-id '%s' is not the 64 digits of \"swarm\" in 'shoal status --json'",
                          v->text);
    }
    options->has_source_id = true;
    return CLI_END;
}

const struct cli_option mirror_option_table[] = {
    {"two-way", 0, NULL, "Copy the changes of each side to the other, deletions too. A conflict keeps both files.",
     CLI_FLAG(struct mirror_options, two_way)},
    {"hold", 0, NULL,
     "Also hold deletions back if new files have replaced most old ones (default with --watch or --two-way).",
     CLI_FLAG(struct mirror_options, hold)},
    {"no-hold", 0, NULL, "Hold no deletions back, as long as the source has any file.",
     CLI_FLAG(struct mirror_options, no_hold)},
    {"restore-held", 0, NULL, "Copy the files whose deletion is held back to the side that lacks them, with --two-way.",
     CLI_FLAG(struct mirror_options, restore_held)},
    {"watch", 0, NULL, "Keep running, and copy each change of the source.", CLI_FLAG(struct mirror_options, watch)},
    {"rescan", 0, "TIME", "Compare everything this often, with --watch (default 1h).",
     CLI_DURATION(struct mirror_options, rescan_ms, RESCAN_MIN_MS, INT64_MAX),
     .refusal = "sync: --rescan '{value}' is not a time of at least 1s, such as 10m"},
    {"notify", 0, "COMMAND", "Run this when a two-way watcher begins or ceases to need attention.",
     CLI_TEXT(struct mirror_options, notify)},
    {"metrics-listen", 0, "ADDRESS", "Serve the lag of --watch at http://HOST:PORT" METRICS_SERVER_PATH ".",
     CLI_TEXT(struct mirror_options, metrics_listen)},
    {"source-id", 0, "ID", "Copy only from the swarm with this id, with --watch (default: that of the last run).",
     .read = read_source_id},
    {0}};

int mirror_check_options(struct cli_args *args, const struct mirror_options *options) {
    if (options->hold && options->no_hold) {
        return cli_refuse(args, "sync: give only one of --hold and --no-hold");
    }
    const char *one_way =
        "back folders from-swarm to-swarm bucket-settings decrypt update at checksum source-id owners "
        "setuid no-metadata no-ignore trash no-trash";
    if (options->two_way && cli_check_options(args, "with --two-way", cli_given(args, one_way), 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if ((options->hold || options->no_hold) && !cli_given(args, "delete two-way")) {
        return cli_refuse(args, "sync: --hold and --no-hold require --delete");
    }
    if (options->restore_held && (!options->two_way || options->watch || cli_given(args, "allow-empty no-hold"))) {
        return cli_refuse(args,
                          "sync: --restore-held requires --two-way, without --watch, --allow-empty and --no-hold");
    }
    if (options->notify && !(options->two_way && options->watch)) {
        return cli_refuse(args, "sync: --notify requires --two-way and --watch");
    }
    if (options->watch) {
        return cli_check_options(args, "with --watch", cli_given(args, "dry-run at json"), 0);
    }
    if (options->rescan_ms != 0 || options->metrics_listen || options->has_source_id) {
        return cli_refuse(args, "sync: --rescan, --metrics-listen and --source-id require --watch");
    }
    return CLI_END;
}
