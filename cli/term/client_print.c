#include "cli/term/client_print.h"

#include <string.h>

#include "cli/term/format.h"

void client_print_prefixes(const struct shoal_client *c) {
    for (size_t i = 0; i < c->prefix_count; i++) {
        fputs(i > 0 ? ", " : "", stdout);
        format_name(stdout, c->prefixes[i], strlen(c->prefixes[i]));
    }
    fputs(c->prefix_count == 0 ? "all names" : "", stdout);
}

void client_print_rights_json(const struct shoal_client *c) {
    format_json_pair(stdout, "name", c->name, strlen(c->name));
    printf(",\"access\":\"%s\",\"prefixes\":[", shoal_access_name(c->access));
    for (size_t i = 0; i < c->prefix_count; i++) {
        fputs(i > 0 ? "," : "", stdout);
        format_json(stdout, c->prefixes[i], strlen(c->prefixes[i]));
    }
    putchar(']');
}

void client_print_json(const struct shoal_client *c) {
    char time[FORMAT_TIME_MAX];
    putchar('{');
    client_print_rights_json(c);
    printf(",\"key\":\"%s\",", c->key);
    if (c->ticket_id[0] != '\0') {
        format_time(c->created_ms, time);
        format_json_pair(stdout, "created_by", c->created_by, strlen(c->created_by));
        printf(",\"created\":\"%s\",\"ticket\":\"%s\",", time, c->ticket_id);
    }
    if (c->expires_ms == 0) {
        fputs("\"expires\":null}", stdout);
    } else {
        format_time(c->expires_ms, time);
        printf("\"expires\":\"%s\"}", time);
    }
}

void client_print_fields(const struct shoal_client *c) {
    char time[FORMAT_TIME_MAX];
    fputs("name:        ", stdout);
    format_name(stdout, c->name, strlen(c->name));
    printf("\naccess:      %s\nprefixes:    ", shoal_access_name(c->access));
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
