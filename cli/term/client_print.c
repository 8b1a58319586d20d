#include "cli/term/client_print.h"

#include <string.h>

#include "cli/term/format.h"

const char *client_access_name(const struct shoal_client *c) {
    return shoal_access_name(c->monitor ? SHOAL_ACCESS_MONITOR : c->access);
}

void client_print_prefixes(const struct shoal_client *c) {
    if (c->monitor) {
        fputs("status and metrics", stdout);
        return;
    }
    for (size_t i = 0; i < c->prefix_count; i++) {
        fputs(i > 0 ? ", " : "", stdout);
        format_name(stdout, c->prefixes[i], strlen(c->prefixes[i]));
    }
    fputs(c->prefix_count == 0 ? "all names" : "", stdout);
}

static void print_rights_json(FILE *out, const struct shoal_client *c) {
    format_json_pair(out, "name", c->name, strlen(c->name));
    fprintf(out, ",\"access\":\"%s\"", client_access_name(c));
    format_json_list(out, "prefixes", c->prefixes, c->monitor ? 0 : c->prefix_count);
}

void client_print_json(FILE *out, const struct shoal_client *c) {
    char time[FORMAT_TIME_MAX];
    putc('{', out);
    print_rights_json(out, c);
    fprintf(out, ",\"key\":\"%s\",", c->key);
    if (c->ticket_id[0] != '\0') {
        format_time(c->created_ms, time);
        format_json_pair(out, "created_by", c->created_by, strlen(c->created_by));
        fprintf(out, ",\"created\":\"%s\",\"ticket\":\"%s\",", time, c->ticket_id);
    }
    if (c->expires_ms == 0) {
        fputs("\"expires\":null}", out);
    } else {
        format_time(c->expires_ms, time);
        fprintf(out, "\"expires\":\"%s\"}", time);
    }
}

void ticket_print_json(FILE *out, const struct shoal_ticket *t) {
    char made[FORMAT_TIME_MAX], expires[FORMAT_TIME_MAX];
    format_time(t->created_ms, made);
    format_time(t->expires_ms, expires);
    fprintf(out, "{\"id\":\"%s\",\"by\":%u,", t->id, t->node);
    format_json_pair(out, "by_name", t->node_name, strlen(t->node_name));
    fprintf(out, ",\"made\":\"%s\",\"expires\":\"%s\",\"uses\":%u,\"over\":%s", made, expires, t->uses,
            t->usable ? "false" : "true");
    if (t->client) {
        fputs(",\"client\":{", out);
        print_rights_json(out, t->client);
        putc('}', out);
    }
    putc('}', out);
}

void client_print_fields(const struct shoal_client *c) {
    char time[FORMAT_TIME_MAX];
    fputs("name:        ", stdout);
    format_name(stdout, c->name, strlen(c->name));
    printf("\naccess:      %s\nprefixes:    ", client_access_name(c));
    client_print_prefixes(c);
    format_time(c->expires_ms, time);
    printf("\nexpires:     %s\nkey:         %s\n", c->expires_ms == 0 ? "never" : time, c->key);
    if (c->ticket_id[0] != '\0') {
        format_time(c->created_ms, time);
        printf("created:     %s\nticket:      %s\ncreated by:  ", time, c->ticket_id);
        format_name(stdout, c->created_by, strlen(c->created_by));
        putchar('\n');
    }
}
