/* shoal share: records a share link in the swarm, where every dashboard finds it. */
#include <unistd.h>

#include "cli/gateways/web/download.h"
#include "cli/gateways/web/origin.h"
#include "cli/gateways/web/public_access.h"
#include "cli/gateways/web/records.h"
#include "cli/gateways/web/shares.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/name_hints.h"
#include "crypto/errors.h"

/* Its requests last as long as its handle. */
struct share_command {
    struct cli_args *args;
    struct shoal *shoal;
    struct http_arena arena;
    struct web_share link;
    const char *subject, *creator;
    char url[WEB_URL_SIZE], name[SHOAL_NAME_MAX + 1], version[2 * sizeof(struct shoal_version) + 1];
};

static int find_creator(struct share_command *c) {
    const struct shoal_client *client;
    if (!shoal_is_remote(c->shoal)) {
        c->subject = "";
        c->creator = "local";
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_rights(c->shoal);
    TRY(cli_report(op, shoal_rights_result(op, &client)));
    if (client->access != SHOAL_ACCESS_ADMIN) {
        cli_error("share: this command needs admin access; with write access, open the dashboard with 'shoal web "
                  "login', and select the file there");
        return CLI_FAILED;
    }
    c->subject = client->key;
    c->creator = client->name;
    return CLI_DONE;
}

static int find_file(struct share_command *c, const char *name) {
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(c->shoal, name, NULL);
    TRY(hint_report(c->args, name, op, shoal_file_info(op, &file)));
    if (file->has_sse || file->is_sealed) {
        cli_error("share %s: the file is encrypted, and the dashboard never decrypts; share a plain copy", name);
        return CLI_FAILED;
    }
    (void)shoal_check_name(name, strlen(name), c->name);
    http_hex(file->version.bytes, sizeof(file->version.bytes), c->version);
    c->link.name = c->name;
    c->link.version = c->version;
    c->link.returns = web_returns_of(file);
    return CLI_DONE;
}

static int create_link(struct share_command *c, const char *name) {
    char bucket[SHOAL_BUCKET_MAX + 1], expiry[FORMAT_TIME_MAX];
    bool is_allowed;
    TRY(find_creator(c));
    TRY(find_file(c, name));
    names_bucket(name, bucket);
    TRY(web_find_sharing_now(c->shoal, &c->arena, bucket, &is_allowed));
    if (!is_allowed) {
        cli_error("share %s: bucket %s blocks public access, which includes share links", name, bucket);
        return CLI_FAILED;
    }

    json_t *record = web_share_issue(&c->arena, &c->link, c->subject, c->creator);
    TRY(cli_report_last(web_record_add_now(c->shoal, WEB_SHARES_SPACE, c->link.code, record)));
    printf("%s%s\n", c->url, web_share_path(&c->arena, &c->link));
    if (isatty(STDERR_FILENO) == 1) {
        format_time(web_code_expiry(c->link.code), expiry);
        fprintf(stderr, "expires at %s; works only while 'shoal web' serves %s (see --url)\n", expiry, c->url);
    }
    return cli_finish_output();
}

static int share_run(struct cli_args *args) {
    struct share_command c = {.args = args, .link.lifetime_ms = SHARE_DEFAULT_MS, .url = "http://" WEB_DEFAULT_ADDRESS};
    char stored[NAMES_TEXT_SIZE];
    const char *name;
    if (cli_parse(args, &c) == CLI_STOP) {
        return CLI_STOP;
    }
    if (args->operand_count != 1) {
        return cli_refuse(args, "share: give one stored file, as in 'shoal share --expires 1h BUCKET/KEY'");
    }
    if (names_read(args, args->operands[0], stored) == CLI_STOP) {
        return CLI_STOP;
    }
    if (names_check_file(args, stored, "a link leads to one file", &name) == CLI_STOP) {
        return CLI_STOP;
    }

    TRY(cli_connect(args, NULL, -1, &c.shoal));
    const int exit_code = create_link(&c, name);
    shoal_close(c.shoal);
    http_arena_release(&c.arena);
    return exit_code;
}

static int read_url(const struct cli_value *value) {
    struct share_command *c = value->state;
    char host[WEB_HOST_SIZE];
    if (!web_parse_url(value->text, c->url, host)) {
        return cli_refuse(value->args,
                          "share: --url needs the address of the dashboard, such as https://shoal.example.com");
    }
    return CLI_END;
}

static const struct cli_option options[] = {
    {"expires", 0, "TIME", "Let the link expire after this time (default 1d).",
     CLI_DURATION(struct share_command, link.lifetime_ms, 1000, SHARE_MAX_MS),
     .refusal = "share: --expires {value}: expected a duration from 1s to 30d, with its unit"},
    {"url", 0, "URL", "Make the link for this dashboard (default http://" WEB_DEFAULT_ADDRESS ").", .read = read_url},
    {0}};

const struct cli_command command_share = {
    .name = "share",
    .summary = "print an expiring link to a stored file",
    .synopsis = "  shoal share [-d DIR] [--expires TIME] [--url URL] NAME\n",
    .options = options,
    .description =
        "Anyone with the link can download the file from the dashboard (see 'shoal web'). The link ends when\n"
        "it expires, when you revoke it in the dashboard, or when the file is replaced or removed.\n"
        "The command runs on a node's machine, or elsewhere with an admin login.\n\n"
        "Example:\n\n"
        "    shoal share --expires 7d --url https://shoal.example.com docs/report.pdf\n",
    .run = share_run,
};
