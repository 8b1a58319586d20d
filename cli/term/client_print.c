/* Prints remote clients and tickets, as text and as JSON. */
#include "cli/term/client_print.h"

#include <string.h>

#include "cli/term/format.h"

const char *client_access_name(const struct shoal_client *client) {
    return shoal_access_name(client->monitor ? SHOAL_ACCESS_MONITOR : client->access);
}

void client_print_prefixes(const struct shoal_client *client) {
    if (client->monitor) {
        fputs("status and metrics", stdout);
        return;
    }
    for (size_t i = 0; i < client->prefix_count; i++) {
        fputs(i > 0 ? ", " : "", stdout);
        format_name(stdout, client->prefixes[i], strlen(client->prefixes[i]));
    }
    fputs(client->prefix_count == 0 ? "all names" : "", stdout);
    for (size_t i = 0; i < client->write_prefix_count; i++) {
        fputs(i > 0 ? ", " : "; writes ", stdout);
        format_name(stdout, client->write_prefixes[i], strlen(client->write_prefixes[i]));
    }
}

static void put_rights(struct json_writer *w, const struct shoal_client *client) {
    JSON_PUT(w, json_text("name", client->name), json_text("access", client_access_name(client)),
             json_texts("prefixes", client->prefixes, client->monitor ? 0 : client->prefix_count),
             json_texts("write_prefixes", client->write_prefixes, client->write_prefix_count));
}

void client_print_json(struct json_writer *w, const struct shoal_client *client) {
    json_open_object(w, NULL);
    put_rights(w, client);
    JSON_PUT(w, json_text("key", client->key));
    if (client->ticket_id[0] != '\0') {
        JSON_PUT(w, json_text("created_by", client->created_by), json_time("created", client->created_ms),
                 json_text("ticket", client->ticket_id),
                 json_or_null(client->connected_ms != 0, json_time("last_connected", client->connected_ms)));
    }
    JSON_PUT(w, json_or_null(client->expires_ms != 0, json_time("expires", client->expires_ms)));
    json_close(w);
}

void ticket_print_json(struct json_writer *w, const struct shoal_ticket *ticket) {
    json_open_object(w, NULL);
    JSON_PUT(w, json_text("id", ticket->id), json_uint("by", ticket->node), json_text("by_name", ticket->node_name),
             json_time("made", ticket->created_ms), json_time("expires", ticket->expires_ms),
             json_uint("uses", ticket->uses), json_bool("over", !ticket->usable));
    if (ticket->client) {
        json_open_object(w, "client");
        put_rights(w, ticket->client);
        json_close(w);
    }
    json_close(w);
}

void client_print_fields(const struct shoal_client *client) {
    char time[FORMAT_TIME_MAX];
    fputs("name:        ", stdout);
    format_name(stdout, client->name, strlen(client->name));
    printf("\naccess:      %s\nprefixes:    ", client_access_name(client));
    client_print_prefixes(client);
    format_time(client->expires_ms, time);
    printf("\nexpires:     %s\nkey:         %s\n", client->expires_ms == 0 ? "never" : time, client->key);
    if (client->ticket_id[0] != '\0') {
        format_time(client->created_ms, time);
        printf("created:     %s\nticket:      %s\ncreated by:  ", time, client->ticket_id);
        format_name(stdout, client->created_by, strlen(client->created_by));
        format_time(client->connected_ms, time);
        printf("\nconnected:   %s\n", client->connected_ms == 0 ? "unknown" : time);
    }
}
