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
    for (size_t i = 0; i < c->write_prefix_count; i++) {
        fputs(i > 0 ? ", " : "; writes ", stdout);
        format_name(stdout, c->write_prefixes[i], strlen(c->write_prefixes[i]));
    }
}

static void put_rights(struct json_writer *w, const struct shoal_client *c) {
    JSON_PUT(w, json_text("name", c->name), json_text("access", client_access_name(c)),
             json_texts("prefixes", c->prefixes, c->monitor ? 0 : c->prefix_count),
             json_texts("write_prefixes", c->write_prefixes, c->write_prefix_count));
}

void client_print_json(struct json_writer *w, const struct shoal_client *c) {
    json_open_object(w, NULL);
    put_rights(w, c);
    JSON_PUT(w, json_text("key", c->key));
    if (c->ticket_id[0] != '\0') {
        JSON_PUT(w, json_text("created_by", c->created_by), json_time("created", c->created_ms),
                 json_text("ticket", c->ticket_id),
                 json_or_null(c->connected_ms != 0, json_time("last_connected", c->connected_ms)));
    }
    JSON_PUT(w, json_or_null(c->expires_ms != 0, json_time("expires", c->expires_ms)));
    json_close(w);
}

void ticket_print_json(struct json_writer *w, const struct shoal_ticket *t) {
    json_open_object(w, NULL);
    JSON_PUT(w, json_text("id", t->id), json_uint("by", t->node), json_text("by_name", t->node_name),
             json_time("made", t->created_ms), json_time("expires", t->expires_ms), json_uint("uses", t->uses),
             json_bool("over", !t->usable));
    if (t->client) {
        json_open_object(w, "client");
        put_rights(w, t->client);
        json_close(w);
    }
    json_close(w);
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
        format_time(c->connected_ms, time);
        printf("\nconnected:   %s\n", c->connected_ms == 0 ? "unknown" : time);
    }
}
