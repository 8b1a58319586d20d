/* Reads the options and variables of 'shoal serve', and builds the command lines of its children. */
#include "cli/cmd/serve/settings.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/gateways/s3/objects/master_keys.h"
#include "cli/term/pasted_ticket.h"
#include "cli/term/setting_args.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/text/text.h"

#define PREFIX "SHOAL_"
#define SEPARATORS ", \t\r\n"
#define SECRET_FILE_MAX 65536
#define LAST_WORDS 2 /* --listen and --data */

/* Lists of words, for is_among(). */
#define JOINING_OPTIONS "join join-file peer peers expect swarm-secret-file"
#define OTHER_VARIABLES                                                                                        \
    "DATA SECRET_KEY KEYS S3_SSE_KEYS SWARM_SECRET SWARM CREDENTIALS CREDENTIALS_FILE CGROUP JOB_KEY LIBRARY " \
    "BUCKET_KEYS"

/* The `data` of a row that belongs to another command. */
static const struct serve_source {
    const struct cli_command *command;
    const char *prefix;
    size_t offset; /* of its command line */
    const char *omitted;
} sources[] = {
    {&command_node, "", offsetof(struct serve_settings, node), "config service"},
    {&command_s3, "s3-", offsetof(struct serve_settings, s3), "listen"},
    {&command_web, "web-", offsetof(struct serve_settings, web), "listen url offline valid-for"},
    {&command_dns, "dns-", offsetof(struct serve_settings, dns), "listen"},
    {&command_etcd, "etcd-", offsetof(struct serve_settings, etcd), "listen"},
};
#define SOURCES COUNT_OF(sources)

static bool is_among(const char *word, const char *list) {
    for (size_t size; (size = strcspn(list, " ")) > 0; list += size + strspn(list + size, " ")) {
        if (strlen(word) == size && strncasecmp(word, list, size) == 0) {
            return true;
        }
    }
    return false;
}

char *serve_next_item(struct http_arena *arena, const char **list) {
    const char *item = *list + strspn(*list, SEPARATORS);
    const size_t size = strcspn(item, SEPARATORS);
    *list = item + size;
    if (size == 0) {
        return NULL;
    }
    return http_arena_copy(arena, item, size);
}

/* ---- command lines ---------------------------------------------------------------------------------------------- */

static void add_word(struct serve_command_line *line, char *word) {
    CHECK(line->count < SERVE_WORDS_MAX);
    line->words[line->count++] = word;
}

static void begin_line(struct serve_settings *s, struct serve_command_line *line, const struct cli_command *command) {
    line->command = command;
    add_word(line, http_arena_printf(&s->arena, "%s", command->name));
}

static int pass_on(const struct cli_value *v) {
    const struct serve_source *source = v->option->data;
    struct serve_settings *s = v->state;
    struct serve_command_line *line = v->field;
    const char *name = v->option->name + strlen(source->prefix);
    char *word = http_arena_printf(&s->arena, "--%s%s%s", name, v->text ? "=" : "", v->text ? v->text : "");
    if (line->count + s->init.count + LAST_WORDS >= SERVE_WORDS_MAX) {
        return cli_refuse(v->args, "serve: too many options for 'shoal %s'", source->command->name);
    }

    /* The node checks these too, but only after the swarm is founded. */
    if (is_among(v->option->name, "name zone role capacity")) {
        struct member_settings settings = {0};
        const char *remedy = NULL;
        if (settings_parse(word + strlen("--"), &settings, &remedy) != 0) {
            return cli_refuse(v->args, "serve: --%s: %s", name, remedy);
        }
    }

    add_word(line, word);
    if (is_among(v->option->name, "replicas arcs")) {
        add_word(&s->init, word);
    }
    if (is_among(v->option->name, JOINING_OPTIONS)) {
        s->joins = true;
    }
    if (v->text && pasted_ticket_is_secret(v->text)) {
        memset(v->text, '*', strlen(v->text)); /* every user can read /proc/PID/cmdline */
    }
    return CLI_END;
}

static void build_table(struct serve_settings *s, const struct cli_option *own) {
    struct cli_option *row = s->table;
    while (own->name) {
        *row++ = *own++;
    }

    for (const struct serve_source *source = sources; source < sources + SOURCES; source++) {
        for (const struct cli_option *option = source->command->options; option->name || option->table; option++) {
            CHECK(option->name && row < s->table + CLI_OPTIONS_MAX);
            if (!is_among(option->name, source->omitted)) {
                *row++ = (struct cli_option){.name = http_arena_printf(&s->arena, "%s%s", source->prefix, option->name),
                                             .argument = option->argument,
                                             .read = pass_on,
                                             .offset = source->offset,
                                             .repeats = option->repeats,
                                             .data = source};
            }
        }
    }
}

/* ---- the environment -------------------------------------------------------------------------------------------- */

static const char *variable_of(struct serve_settings *s, const struct cli_option *row) {
    char *name = http_arena_printf(&s->arena, PREFIX "%s", row->name);
    for (char *at = name; *at; at++) {
        *at = (char)(*at == '-' ? '_' : toupper((unsigned char)*at));
    }
    return name;
}

/* Templates of Compose files and charts leave a variable empty to mean that it is unset. */
static char *read_variable(struct serve_settings *s, const char *name) {
    const char *value = getenv(name);
    if (!value || value[0] == '\0') {
        return NULL;
    }
    return http_arena_printf(&s->arena, "%s", value);
}

static int apply_variable(struct cli_args *args, struct serve_settings *s, const struct cli_option *row) {
    if (args->rows.at[row - s->table].is_given) {
        return CLI_END;
    }

    char *value = read_variable(s, variable_of(s, row));
    struct cli_value v = {.args = args, .option = row, .state = s, .field = (char *)s + row->offset};
    if (!value) {
        return CLI_END;
    }
    if (!row->argument && is_among(value, "false no off 0")) {
        return CLI_END;
    }
    if (!row->argument) {
        if (!is_among(value, "true yes on 1")) {
            return cli_refuse(args, "serve: %s: expected true or false", variable_of(s, row));
        }
        return row->read(&v);
    }

    v.text = value;
    if (!row->repeats) {
        return row->read(&v);
    }
    for (const char *list = value; (v.text = serve_next_item(&s->arena, &list));) {
        const int rc = row->read(&v);
        if (rc != CLI_END) {
            return rc;
        }
    }
    return CLI_END;
}

/* For each service NAME, Kubernetes sets variables that begin with NAME_PORT and NAME_SERVICE_. */
static void report_unknown_variables(struct serve_settings *s) {
    for (char **entry = environ; *entry; entry++) {
        const char *name = http_arena_copy(&s->arena, *entry, strcspn(*entry, "="));
        const bool is_from_kubernetes = strstr(name, "_PORT") || strstr(name, "_SERVICE_");
        bool known = strncmp(name, PREFIX, strlen(PREFIX)) != 0 || is_among(name + strlen(PREFIX), OTHER_VARIABLES) ||
                     is_from_kubernetes;
        for (const struct cli_option *row = s->table; !known && row->name; row++) {
            known = strcmp(name, variable_of(s, row)) == 0;
        }
        if (!known) {
            cli_warning_for("serve", "ignoring %s, which names no option", name);
        }
    }
}

static int read_options_and_variables(struct cli_args *args, struct serve_settings *s) {
    if (cli_parse(args, s) == CLI_STOP) {
        return CLI_STOP;
    }
    for (const struct cli_option *row = s->table; row->name; row++) {
        const int rc = apply_variable(args, s, row);
        if (rc != CLI_END) {
            return rc;
        }
    }
    return CLI_END;
}

int serve_settings_read(struct cli_args *args, struct serve_settings *out) {
    struct serve_command_line *const lines[] = {&out->init, &out->node, &out->s3, &out->web, &out->dns, &out->etcd};
    const struct cli_command *const commands[] = {&command_init, &command_node, &command_s3,
                                                  &command_web,  &command_dns,  &command_etcd};
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        begin_line(out, lines[i], commands[i]);
    }

    build_table(out, args->command->options);
    out->command = *args->command;
    out->command.options = out->table;
    args->command = &out->command;
    const int rc = read_options_and_variables(args, out);
    add_word(&out->s3, http_arena_printf(&out->arena, "--listen=%s", out->s3_listen));
    add_word(&out->web, http_arena_printf(&out->arena, "--listen=%s", out->web_listen));
    add_word(&out->dns, http_arena_printf(&out->arena, "--listen=%s", out->dns_listen));
    add_word(&out->etcd, http_arena_printf(&out->arena, "--listen=%s", out->etcd_listen));
    for (size_t i = 0; i < COUNT_OF(lines); i++) {
        add_word(lines[i], http_arena_printf(&out->arena, "--data=%s", args->dir));
    }
    if (rc == CLI_END && args->operand_count == 0) {
        report_unknown_variables(out);
    }
    if (read_variable(out, PREFIX "SWARM_SECRET")) {
        out->joins = true;
    }
    out->secret_key = read_variable(out, PREFIX "SECRET_KEY");
    out->keys = read_variable(out, PREFIX "KEYS");
    out->sse_keys = read_variable(out, S3_KEYS_VARIABLE);

    /* The node passes its environment on to health checks. */
    CHECK(unsetenv(PREFIX "SECRET_KEY") == 0);
    CHECK(unsetenv(PREFIX "KEYS") == 0);
    CHECK(unsetenv(PREFIX "JOIN") == 0);
    CHECK(unsetenv(S3_KEYS_VARIABLE) == 0);
    return rc;
}

bool serve_has_options(const struct serve_command_line *line) {
    return line->count > 1 + LAST_WORDS;
}

/* ---- secrets ---------------------------------------------------------------------------------------------------- */

/* The error omits the path, which may be the secret itself, given by mistake. */
static int load_secret(struct cli_args *args, struct serve_settings *s, const char *name, const char *path,
                       const char **value) {
    struct text text;
    if (!path) {
        return CLI_END;
    }
    if (*value) {
        return cli_refuse(args, "serve: set only one of %s and %s_FILE", name, name);
    }
    const int error = text_load(path, SECRET_FILE_MAX, &text);
    if (error != 0) {
        return cli_refuse(args, "serve: cannot read the file that %s_FILE names: %s", name,
                          text_strerror(&text, error));
    }
    text_trim_lines(&text);
    *value = http_arena_copy(&s->arena, text.bytes, text.size);
    text_release(&text);
    return CLI_END;
}

int serve_settings_load_key(struct cli_args *args, struct serve_settings *s) {
    if (load_secret(args, s, PREFIX "ACCESS_KEY", s->access_key_file, &s->access_key) == CLI_STOP) {
        return CLI_STOP;
    }
    if (load_secret(args, s, PREFIX "SECRET_KEY", s->secret_key_file, &s->secret_key) == CLI_STOP) {
        return CLI_STOP;
    }
    if (!s->access_key != !s->secret_key) {
        return cli_refuse(args, "serve: a key needs both " PREFIX "ACCESS_KEY and " PREFIX "SECRET_KEY");
    }
    return load_secret(args, s, PREFIX "KEYS", s->keys_file, &s->keys);
}
