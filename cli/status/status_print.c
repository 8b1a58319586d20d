/* Prints the status of a swarm, as text and as JSON. */
#include "cli/status/status_print.h"

#include <stdlib.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/status/scrub_text.h"
#include "cli/term/host_label.h"
#include "cli/term/json.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/minmax.h"
#include "node/base/time_span.h"

#define SHORT_ID 6 /* bytes of an id that are printed */

static bool is_shown(const struct shoal_node *node, bool all) {
    return all || node->state != SHOAL_NODE_GONE;
}

/* ---- text -------------------------------------------------------------------------------------------------------- */

static void print_verdict(FILE *out, const struct shoal_swarm *swarm) {
    if (swarm->health == SHOAL_HEALTHY) {
        fputs("ok\n", out);
    }
    for (size_t i = 0; i < swarm->reason_count; i++) {
        const struct shoal_reason *reason = &swarm->reasons[i];
        fprintf(out, "%s: %s\n", reason->health == SHOAL_HEALTHY ? "note" : shoal_health_name(reason->health),
                reason->text);
        if (reason->remedy[0] != '\0') {
            fprintf(out, "    %s\n", reason->remedy);
        }
    }
}

static void print_corruption(FILE *out, const struct shoal_swarm *swarm) {
    const struct shoal_corruption *counts = swarm->corruption;
    bool any = false;
    fprintf(out, "damage    ");
    for (size_t kind = 0; kind < swarm->corruption_count; kind++) {
        if (counts[kind].found == 0 && counts[kind].repaired == 0) {
            continue;
        }
        fprintf(out, "%s%s: %llu found, %llu repaired or deleted", any ? "; " : "", swarm->corruption[kind].kind,
                (unsigned long long)counts[kind].found, (unsigned long long)counts[kind].repaired);
        any = true;
    }
    fprintf(out, "%s (on this node, since its start)\n", any ? "" : "none found");
}

/* With one node on each host, or with one host, the other lines already cover the loss of a host. */
static bool has_hosts_with_several_nodes(const struct shoal_swarm *swarm) {
    bool some_share = false, some_differ = false;
    for (size_t i = 0; i < swarm->node_count; i++) {
        const char *host = swarm->nodes[i]->host;
        for (size_t k = 0; host && k < i; k++) {
            const char *other = swarm->nodes[k]->host;
            if (other && strcmp(host, other) == 0) {
                some_share = true;
            } else if (other) {
                some_differ = true;
            }
        }
    }
    return some_share && some_differ;
}

static void print_metadata_space(FILE *out, const struct shoal_swarm *swarm) {
    const struct shoal_node *fullest = NULL;
    char free_size[FORMAT_SIZE_MAX], size[FORMAT_SIZE_MAX];
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->metadata_size > 0 && (!fullest || node->metadata_free < fullest->metadata_free)) {
            fullest = node;
        }
    }
    if (fullest) {
        format_size(fullest->metadata_free, free_size);
        format_size(fullest->metadata_size, size);
        fprintf(out, "          %s of %s for logs and names, on node %u\n", free_size, size, fullest->number);
    }
}

static void print_margins(FILE *out, const struct shoal_swarm *swarm) {
    char size[FORMAT_SIZE_MAX];
    if (swarm->tolerance) {
        fprintf(out, "tolerance %s\n", swarm->tolerance);
    }
    if (swarm->tolerance && swarm->tolerance_remedy[0] != '\0') {
        fprintf(out, "          %s\n", swarm->tolerance_remedy);
    }
    if (swarm->host_tolerance && has_hosts_with_several_nodes(swarm)) {
        fprintf(out, "          %s\n", swarm->host_tolerance);
    }
    if (swarm->usable != SHOAL_USABLE_UNKNOWN) {
        format_size(swarm->usable, size);
        fprintf(out, "free      %s for files, until node %u is full\n", size, swarm->first_full);
        print_metadata_space(out, swarm);
    }
}

static void print_repair(FILE *out, const struct shoal_swarm *swarm) {
    char size[FORMAT_SIZE_MAX], span[TIME_SPAN_SIZE];
    if (swarm->repair_left_bytes == 0) {
        return;
    }
    format_size(swarm->repair_left_bytes, size);
    fprintf(out, "repair    %s left", size);
    if (swarm->repair_bytes_per_second > 0) {
        format_size(swarm->repair_bytes_per_second, size);
        fprintf(out, " at %s/s", size);
    }
    if (swarm->repair_left_ms > 0) {
        time_span_format((int64_t)swarm->repair_left_ms, span);
        fprintf(out, ", about %s to go", span);
    }
    fputc('\n', out);
    if (swarm->repair_limit) {
        fprintf(out, "          %s\n", swarm->repair_limit);
    }
}

static void print_head(FILE *out, const struct status_page *page) {
    const struct shoal_swarm *swarm = page->swarm;
    char id[HEX_SIZE(sizeof(swarm->id))], time[FORMAT_TIME_MAX], size[FORMAT_SIZE_MAX];
    hex_encode(swarm->id, sizeof(swarm->id), id);
    format_time(page->time_ms, time);
    fprintf(out, "\ntime      %s\nswarm     %s\nepoch     %llu\nreplicas  %u\n", time, id,
            (unsigned long long)swarm->epoch, swarm->replicas);
    fprintf(out, "arcs      %u: %u healthy, %u under-replicated, %u leaderless\n", swarm->arcs, swarm->arcs_healthy,
            swarm->arcs_under_replicated, swarm->arcs_leaderless);
    print_margins(out, swarm);

    if (swarm->coded_chunks > 0) {
        format_size(swarm->coded_bytes, size);
        fprintf(out, "coded     %llu %s, %s\n", (unsigned long long)swarm->coded_chunks,
                swarm->coded_chunks == 1 ? "chunk" : "chunks", size);
    }
    print_repair(out, swarm);
    print_corruption(out, swarm);
    fprintf(out, "\n  node  name          id            address                 zone      state      seen         used "
                 "of capacity    "
                 "leaders  replicas\n");
}

static const char *liveness_of(const struct shoal_node *member) {
    if (!member->reachable) {
        const bool is_part_time = member->role && strcmp(member->role, "part-time") == 0;
        return member->maintenance_ms > 0 || is_part_time ? "away" : "dead";
    }
    return strcmp(member->disk, "works") == 0 ? "alive" : member->disk;
}

static void print_clock(FILE *out, const struct shoal_node *node) {
    if (node->clock_ignored) {
        char span[TIME_SPAN_SIZE];
        time_span_format(node->clock_offset_ms, span);
        fprintf(out, "        its clock is %s %s the majority's and is ignored; set the time\n", span,
                node->clock_offset_ms > 0 ? "ahead of" : "behind");
    }
}

/* Programs read the state of the member table, in which an unreachable node stays up until it is out. */
static const char *state_of(const struct status_page *page, const struct shoal_node *node) {
    const bool is_down = node->state == SHOAL_NODE_UP && !node->reachable;
    return is_down && page->is_for_terminal ? "down" : node->state_name;
}

static void print_member(FILE *out, const struct status_page *page, const struct shoal_node *node) {
    const bool self = node->number == page->swarm->self;
    char id[HEX_SIZE(SHORT_ID)], used[FORMAT_SIZE_MAX] = "-", capacity[FORMAT_SIZE_MAX];
    hex_encode(node->id, SHORT_ID, id);
    if (node->reachable) {
        format_size(node->used, used);
    }
    format_size(node->capacity, capacity);
    fprintf(out, "%c%5u  %-12s  %s  %-22s  %-8s  %-9s  %-5s  %10s of %-10s  %7u  %8u\n", self ? '*' : ' ', node->number,
            node->name[0] != '\0' ? node->name : "-", id, node->address, node->zone[0] != '\0' ? node->zone : "-",
            state_of(page, node), liveness_of(node), used, capacity, node->leaders, node->replicas);
    if (node->role && strcmp(node->role, "steady") != 0) {
        fprintf(out, "        its role is %s\n", node->role);
    }
    print_clock(out, node);
}

static void print_hosts(FILE *out, const struct status_page *page) {
    bool any = false;
    for (size_t i = 0; i < page->swarm->node_count; i++) {
        if (page->swarm->nodes[i]->host) {
            any = true;
        }
    }
    if (!any) {
        return;
    }

    fputs("\nhosts\n", out);
    for (size_t i = 0; i < page->swarm->node_count; i++) {
        const struct shoal_node *node = page->swarm->nodes[i];
        if (node->state == SHOAL_NODE_GONE) {
            continue;
        }
        const char *label = HOST_LABEL(page->swarm, node->host);
        fprintf(out, "  node %u is on %s", node->number, node->host ? node->host : "an unknown host");
        if (page->is_for_terminal && label != node->host) {
            fprintf(out, " (%s)", label);
        }
        fputc('\n', out);
    }
}

void status_print_text(FILE *out, const struct status_page *page, bool all) {
    print_verdict(out, page->swarm);
    print_head(out, page);
    for (size_t i = 0; i < page->swarm->node_count; i++) {
        if (is_shown(page->swarm->nodes[i], all)) {
            print_member(out, page, page->swarm->nodes[i]);
        }
    }
    print_hosts(out, page);
    fputs("\nscrub\n", out);
    for (size_t i = 0; i < page->swarm->node_count; i++) {
        if (page->swarm->nodes[i]->state != SHOAL_NODE_GONE) {
            fputs("  ", out);
            scrubbed_print_text(out, page->swarm->nodes[i]);
        }
    }
}

/* ---- one screen -------------------------------------------------------------------------------------------------- */

struct brief_widths {
    int host, name, address;
};

static const char *or_dash(const char *text) {
    return text && text[0] != '\0' ? text : "-";
}

struct brief_row {
    const struct shoal_node *node;
    char host[2 * HOST_LABEL_SIZE];
};

static int compare_by_host(const void *left, const void *right) {
    const struct brief_row *a = left, *b = right;
    const int order = strcmp(a->host, b->host);
    return order != 0 ? order : (a->node->number > b->node->number) - (a->node->number < b->node->number);
}

/* The tolerance line names a needed host by its hash, so the table then shows the hashes too. */
static void describe_host(const struct shoal_swarm *swarm, bool with_hash, struct brief_row *row) {
    const char *host = row->node->host, *label = HOST_LABEL(swarm, host);
    if (with_hash && label != host) {
        (void)snprintf(row->host, sizeof(row->host), "%s (%s)", label, host);
    } else {
        (void)snprintf(row->host, sizeof(row->host), "%s", or_dash(label));
    }
}

static void print_brief_member(FILE *out, const struct brief_widths *widths, const char *host,
                               const struct shoal_node *node, bool self) {
    char used[FORMAT_SIZE_MAX] = "-", capacity[FORMAT_SIZE_MAX];
    if (node->reachable) {
        format_size(node->used, used);
    }
    format_size(node->capacity, capacity);
    fprintf(out, "%-*s %c%4u  %-*s  %-*s  %-5s %10s of %s", widths->host, host, self ? '*' : ' ', node->number,
            widths->name, or_dash(node->name), widths->address, node->address, liveness_of(node), used, capacity);
    if (node->state != SHOAL_NODE_UP) {
        fprintf(out, ", %s", node->state_name);
    }
    if (node->role && strcmp(node->role, "steady") != 0) {
        fprintf(out, ", %s", node->role);
    }
    if (node->zone[0] != '\0') {
        fprintf(out, ", zone %s", node->zone);
    }
    fputc('\n', out);
    print_clock(out, node);
}

static void print_brief_members(FILE *out, const struct shoal_swarm *swarm, bool all) {
    struct brief_widths widths = {sizeof("host") - 1, sizeof("name") - 1, sizeof("address") - 1};
    struct brief_row *rows = calloc(swarm->node_count + 1, sizeof(*rows));
    const bool with_hashes = !swarm->has_spare_host && has_hosts_with_several_nodes(swarm);
    size_t count = 0;
    CHECK(rows);
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (is_shown(node, all)) {
            struct brief_row *row = &rows[count++];
            row->node = node;
            describe_host(swarm, with_hashes, row);
            widths.host = MAX(widths.host, (int)strlen(row->host));
            widths.name = MAX(widths.name, (int)strlen(node->name));
            widths.address = MAX(widths.address, (int)strlen(node->address));
        }
    }
    qsort(rows, count, sizeof(*rows), compare_by_host);

    fprintf(out, "\n%-*s  node  %-*s  %-*s  seen        used of capacity\n", widths.host, "host", widths.name, "name",
            widths.address, "address");
    for (size_t i = 0; i < count; i++) {
        const struct shoal_node *node = rows[i].node;
        const bool repeats = i > 0 && node->host && strcmp(rows[i].host, rows[i - 1].host) == 0;
        print_brief_member(out, &widths, repeats ? "" : rows[i].host, node, node->number == swarm->self);
    }
    free(rows);
}

void status_print_brief(FILE *out, const struct status_page *page, bool all) {
    print_verdict(out, page->swarm);
    print_margins(out, page->swarm);
    print_repair(out, page->swarm);
    print_brief_members(out, page->swarm, all);
}

/* ---- JSON -------------------------------------------------------------------------------------------------------- */

static void put_verdict(struct json_writer *w, const struct shoal_swarm *swarm, bool hides_files) {
    json_open_object(w, "verdict");
    JSON_PUT(w, json_text("state", shoal_health_name(swarm->health)));
    json_open_array(w, "reasons");
    for (size_t i = 0; i < swarm->reason_count; i++) {
        const struct shoal_reason *reason = &swarm->reasons[i];
        const bool names_files = strcmp(reason->name, "unreadable") == 0 || strcmp(reason->name, "chunks") == 0;
        const char *text = hides_files && names_files ? "data is lost, so some files are unreadable" : reason->text;
        JSON_PUT_OBJECT(w, NULL, json_text("name", reason->name), json_text("state", shoal_health_name(reason->health)),
                        json_text("what", text), json_text("remedy", reason->remedy));
    }
    json_close(w);
    json_close(w);
}

static void put_corruption(struct json_writer *w, const char *key, uint64_t found, uint64_t repaired) {
    JSON_PUT_OBJECT(w, key, json_uint("found", found), json_uint("mended", repaired));
}

static void put_usable(struct json_writer *w, uint64_t bytes) {
    JSON_PUT(w, json_or_null(bytes != SHOAL_USABLE_UNKNOWN, json_uint("usable", bytes)));
}

static void put_repair(struct json_writer *w, const struct shoal_swarm *swarm) {
    if (swarm->repair_left_bytes == 0) {
        JSON_PUT(w, json_text("repair", NULL));
        return;
    }
    JSON_PUT_OBJECT(w, "repair", json_uint("bytes_left", swarm->repair_left_bytes),
                    json_uint("bytes_per_second", swarm->repair_bytes_per_second),
                    json_or_null(swarm->repair_left_ms > 0, json_uint("eta_ms", swarm->repair_left_ms)),
                    json_text("limit", swarm->repair_limit));
}

static void put_tolerance(struct json_writer *w, const struct shoal_swarm *swarm) {
    if (!swarm->tolerance) {
        JSON_PUT(w, json_text("tolerance", NULL));
        return;
    }
    json_open_object(w, "tolerance");
    JSON_PUT(w, json_uint("spare_nodes", swarm->spare_nodes), json_text("what", swarm->tolerance),
             json_text("remedy", swarm->tolerance_remedy),
             json_or_null(swarm->host_tolerance != NULL, json_bool("spare_host", swarm->has_spare_host)));
    json_open_array(w, "needed");
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i]->is_needed) {
            JSON_PUT(w, json_uint(NULL, swarm->nodes[i]->number));
        }
    }
    json_close(w);
    json_close(w);
}

static void put_swarm(struct json_writer *w, const struct status_page *page) {
    const struct shoal_swarm *swarm = page->swarm;
    JSON_PUT(w, json_time("time", page->time_ms), json_hex("swarm", swarm->id, sizeof(swarm->id)),
             json_uint("self", swarm->self), json_uint("epoch", swarm->epoch), json_uint("replicas", swarm->replicas),
             json_uint("clocks_differ_ms", swarm->clocks_differ_ms));
    JSON_PUT_OBJECT(w, "arcs", json_uint("total", swarm->arcs), json_uint("healthy", swarm->arcs_healthy),
                    json_uint("under_replicated", swarm->arcs_under_replicated),
                    json_uint("leaderless", swarm->arcs_leaderless));
    json_open_array(w, "copies");
    for (unsigned k = 0; k < swarm->copies_count; k++) {
        JSON_PUT(w, json_uint(NULL, swarm->copies[k]));
    }

    json_close(w);
    json_open_object(w, "damage");
    for (size_t i = 0; i < swarm->corruption_count; i++) {
        put_corruption(w, swarm->corruption[i].kind, swarm->corruption[i].found, swarm->corruption[i].repaired);
    }
    json_close(w);
    JSON_PUT_OBJECT(w, "coded", json_uint("chunks", swarm->coded_chunks), json_uint("bytes", swarm->coded_bytes));
    put_usable(w, swarm->usable);
    put_tolerance(w, swarm);
    put_repair(w, swarm);
}

static void put_member(struct json_writer *w, const struct shoal_node *node) {
    json_open_object(w, NULL);
    JSON_PUT(w, json_uint("node", node->number), json_text("name", node->name),
             json_hex("id", node->id, sizeof(node->id)), json_text("addr", node->address),
             json_text("zone", node->zone), json_text("state", node->state_name), json_bool("alive", node->reachable),
             json_uint("capacity", node->capacity), json_uint("leaders", node->leaders),
             json_uint("replicas", node->replicas), json_bool("clock_off", node->clock_ignored),
             json_or_null(node->reachable, json_uint("used", node->used)),
             json_text("disk", node->reachable ? node->disk : NULL),
             json_or_null(node->reachable, json_int("clock_ms", node->clock_offset_ms)));
    if (node->reachable) {
        put_corruption(w, "damage", node->corruption_found, node->corruption_repaired);
    } else {
        JSON_PUT(w, json_text("damage", NULL));
    }

    JSON_PUT(
        w, json_or_null(!node->reachable, json_uint("silent_ms", node->unreachable_ms)),
        json_or_null(!node->reachable && node->out_after_ms != SHOAL_FOREVER, json_uint("out_ms", node->out_after_ms)),
        json_or_null(node->maintenance_ms > 0, json_uint("maintenance_ms", node->maintenance_ms)));
    scrubbed_print_json(w, node);
    JSON_PUT(w, json_text("host", node->host), json_text("role", node->role));
    put_usable(w, node->usable);
    JSON_PUT(w, json_or_null(node->metadata_size > 0, json_uint("metadata_size", node->metadata_size)),
             json_or_null(node->metadata_size > 0, json_uint("metadata_free", node->metadata_free)));
    json_close(w);
}

void status_print_json(FILE *out, const struct status_page *page, bool all) {
    struct json_writer w = json_begin_object(out);
    put_verdict(&w, page->swarm, page->hides_files);
    put_swarm(&w, page);
    json_open_array(&w, "members");
    for (size_t i = 0; i < page->swarm->node_count; i++) {
        if (is_shown(page->swarm->nodes[i], all)) {
            put_member(&w, page->swarm->nodes[i]);
        }
    }
    json_end(&w);
}
