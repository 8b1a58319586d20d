/* The options of `shoal serve`: its own, and those that it passes on to other commands. Each is also a variable. */
#ifndef SHOAL_SERVE_SETTINGS_H
#define SHOAL_SERVE_SETTINGS_H

#include "cli/gateways/http/arena.h"
#include "cli/term/options.h"

#define SERVE_WORDS_MAX 128

struct serve_command_line {
    const struct cli_command *command;
    int count;
    char *words[SERVE_WORDS_MAX + 1];
};

struct serve_settings {
    struct http_arena arena; /* holds all texts; release it after a failure too */
    const char *access_key, *access_key_file, *secret_key, *secret_key_file, *keys, *keys_file, *sse_keys, *buckets;
    const char *s3_listen, *web_listen, *dns_listen, *etcd_listen, *probe_listen; /* never NULL */
    struct serve_command_line init, node, s3, web, dns, etcd;
    bool joins; /* an option names other nodes, so an empty directory must not found a swarm of its own (I11) */

    struct cli_command command; /* with the complete table */
    struct cli_option table[CLI_OPTIONS_MAX + 1];
};

/* Reads the command line and then the environment. The command's own table describes `out`, which is zero
 * except for their defaults. Returns CLI_END, or prints an error and returns CLI_STOP. */
int serve_settings_read(struct cli_args *args, struct serve_settings *out);
/* Whether an option with the prefix of this gateway was given, other than its address. */
bool serve_has_options(const struct serve_command_line *line);
/* Replaces access_key, secret_key and keys with the content of their files. Results are the same. */
int serve_settings_load_key(struct cli_args *args, struct serve_settings *s);
/* Returns the next item of a list that is separated by commas or blanks, and advances `list`; NULL at the end. */
char *serve_next_item(struct http_arena *arena, const char **list);

#endif
