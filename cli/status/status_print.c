#include "cli/status/status_print.h"

#include <string.h>

#include "cli/term/format.h"
#include "cli/status/scrub_text.h"
#include "cli/term/json.h"
#include "crypto/digest.h"
#include "node/base/time_span.h"

#define SHORT_ID 6 /* bytes of an id that are printed */

static bool is_shown(const struct shoal_node *m, bool all) {
    return all || m->state != SHOAL_NODE_GONE;
}

/* ---- text -------------------------------------------------------------------------------------------------------- */

static void print_verdict(FILE *out, const struct shoal_swarm *v) {
    if (v->health == SHOAL_HEALTHY) {
        fputs("ok\n", out);
    }
    for (size_t i = 0; i < v->reason_count; i++) {
        const struct shoal_reason *r = &v->reasons[i];
        fprintf(out, "%s: %s\n", r->health == SHOAL_HEALTHY ? "note" : shoal_health_name(r->health), r->text);
        if (r->remedy[0] != '\0') {
            fprintf(out, "    %s\n", r->remedy);
        }
    }
}

static void print_corruption(FILE *out, const struct shoal_swarm *s) {
    const struct shoal_corruption *counts = s->corruption;
    bool any = false;
    fprintf(out, "damage    ");
    for (size_t kind = 0; kind < s->corruption_count; kind++) {
        if (counts[kind].found == 0 && counts[kind].repaired == 0) {
            continue;
        }
        fprintf(out, "%s%s: %llu found, %llu mended", any ? "; " : "", s->corruption[kind].kind,
                (unsigned long long)counts[kind].found, (unsigned long long)counts[kind].repaired);
        any = true;
    }
    fprintf(out, "%s\n", any ? "" : "none found");
}

static void print_head(FILE *out, const struct status_page *a) {
    const struct shoal_swarm *s = a->swarm;
    char swarm[HEX_SIZE(sizeof(s->id))], time[FORMAT_TIME_MAX], size[FORMAT_SIZE_MAX];
    hex_encode(s->id, sizeof(s->id), swarm);
    format_time(a->time_ms, time);
    fprintf(out, "\ntime      %s\nswarm     %s\nepoch     %llu\nreplicas  %u\n", time, swarm,
            (unsigned long long)s->epoch, s->replicas);
    fprintf(out, "arcs      %u: %u healthy, %u under-replicated, %u leaderless\n", s->arcs, s->arcs_healthy,
            s->arcs_under_replicated, s->arcs_leaderless);
    if (s->usable != SHOAL_USABLE_UNKNOWN) {
        format_size(s->usable, size);
        fprintf(out, "free      %s for files, until node %u is full\n", size, s->first_full);
    }
    if (s->coded_chunks > 0) {
        format_size(s->coded_bytes, size);
        fprintf(out, "coded     %llu %s, %s\n", (unsigned long long)s->coded_chunks,
                s->coded_chunks == 1 ? "chunk" : "chunks", size);
    }
    if (a->repair_ms > 0) {
        char span[TIME_SPAN_SIZE];
        time_span_format((int64_t)a->repair_ms, span);
        fprintf(out, "repair    about %s to go\n", span);
    }
    print_corruption(out, s);
    fprintf(out, "\n  node  name          id            address                 zone      state      seen         used "
                 "of capacity    "
                 "leaders  replicas\n");
}

static void print_member(FILE *out, const struct shoal_node *m, bool self) {
    char id[HEX_SIZE(SHORT_ID)], used[FORMAT_SIZE_MAX] = "-", capacity[FORMAT_SIZE_MAX];
    hex_encode(m->id, SHORT_ID, id);
    if (m->reachable) {
        format_size(m->used, used);
    }
    format_size(m->capacity, capacity);
    fprintf(out, "%c%5u  %-12s  %s  %-22s  %-8s  %-9s  %-5s  %10s of %-10s  %7u  %8u\n", self ? '*' : ' ', m->number,
            m->name[0] != '\0' ? m->name : "-", id, m->address, m->zone[0] != '\0' ? m->zone : "-", m->state_name,
            !m->reachable                   ? (m->maintenance_ms > 0 ? "away" : "dead")
            : strcmp(m->disk, "works") == 0 ? "alive"
                                            : m->disk,
            used, capacity, m->leaders, m->replicas);
    if (m->clock_ignored) {
        char span[TIME_SPAN_SIZE];
        time_span_format(m->clock_offset_ms, span);
        fprintf(out, "        its clock is %s %s the majority's and is ignored; set the time\n", span,
                m->clock_offset_ms > 0 ? "ahead of" : "behind");
    }
}

static void print_hosts(FILE *out, const struct status_page *a) {
    bool any = false;
    for (size_t i = 0; i < a->swarm->node_count; i++) {
        any |= a->swarm->nodes[i]->host != NULL;
    }
    fputs(any ? "\nhosts\n" : "", out);
    for (size_t i = 0; any && i < a->swarm->node_count; i++) {
        const struct shoal_node *m = a->swarm->nodes[i];
        if (m->state != SHOAL_NODE_GONE) {
            fprintf(out, "  node %u is on %s\n", m->number, m->host ? m->host : "an unknown host");
        }
    }
}

void status_print_text(FILE *out, const struct status_page *a, bool all) {
    print_verdict(out, a->swarm);
    print_head(out, a);
    for (size_t i = 0; i < a->swarm->node_count; i++) {
        if (is_shown(a->swarm->nodes[i], all)) {
            print_member(out, a->swarm->nodes[i], a->swarm->nodes[i]->number == a->swarm->self);
        }
    }
    print_hosts(out, a);
    fputs("\nscrub\n", out);
    for (size_t i = 0; i < a->swarm->node_count; i++) {
        if (a->swarm->nodes[i]->state != SHOAL_NODE_GONE) {
            fputs("  ", out);
            scrubbed_print_text(out, a->swarm->nodes[i]);
        }
    }
}

/* ---- JSON -------------------------------------------------------------------------------------------------------- */

static void put_verdict(struct json_writer *w, const struct shoal_swarm *v, bool hides_files) {
    json_open_object(w, "verdict");
    JSON_PUT(w, json_text("state", shoal_health_name(v->health)));
    json_open_array(w, "reasons");
    for (size_t i = 0; i < v->reason_count; i++) {
        const struct shoal_reason *r = &v->reasons[i];
        const bool names_files = strcmp(r->name, "unreadable") == 0 || strcmp(r->name, "chunks") == 0;
        const char *text = hides_files && names_files ? "data is lost, so some files are unreadable" : r->text;
        JSON_PUT_OBJECT(w, NULL, json_text("name", r->name), json_text("state", shoal_health_name(r->health)),
                        json_text("what", text), json_text("remedy", r->remedy));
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

static void put_swarm(struct json_writer *w, const struct status_page *a) {
    const struct shoal_swarm *s = a->swarm;
    JSON_PUT(w, json_time("time", a->time_ms), json_hex("swarm", s->id, sizeof(s->id)), json_uint("self", s->self),
             json_uint("epoch", s->epoch), json_uint("replicas", s->replicas),
             json_uint("clocks_differ_ms", s->clocks_differ_ms));
    JSON_PUT_OBJECT(w, "arcs", json_uint("total", s->arcs), json_uint("healthy", s->arcs_healthy),
                    json_uint("under_replicated", s->arcs_under_replicated),
                    json_uint("leaderless", s->arcs_leaderless));
    json_open_array(w, "copies");
    for (unsigned k = 0; k < s->copies_count; k++) {
        JSON_PUT(w, json_uint(NULL, s->copies[k]));
    }
    json_close(w);
    json_open_object(w, "damage");
    for (size_t i = 0; i < s->corruption_count; i++) {
        put_corruption(w, s->corruption[i].kind, s->corruption[i].found, s->corruption[i].repaired);
    }
    json_close(w);
    JSON_PUT_OBJECT(w, "coded", json_uint("chunks", s->coded_chunks), json_uint("bytes", s->coded_bytes));
    put_usable(w, s->usable);
}

static void put_member(struct json_writer *w, const struct shoal_node *m) {
    json_open_object(w, NULL);
    JSON_PUT(w, json_uint("node", m->number), json_text("name", m->name), json_hex("id", m->id, sizeof(m->id)),
             json_text("addr", m->address), json_text("zone", m->zone), json_text("state", m->state_name),
             json_bool("alive", m->reachable), json_uint("capacity", m->capacity), json_uint("leaders", m->leaders),
             json_uint("replicas", m->replicas), json_bool("clock_off", m->clock_ignored),
             json_or_null(m->reachable, json_uint("used", m->used)), json_text("disk", m->reachable ? m->disk : NULL),
             json_or_null(m->reachable, json_int("clock_ms", m->clock_offset_ms)));
    if (m->reachable) {
        put_corruption(w, "damage", m->corruption_found, m->corruption_repaired);
    } else {
        JSON_PUT(w, json_text("damage", NULL));
    }
    JSON_PUT(w, json_or_null(!m->reachable, json_uint("silent_ms", m->unreachable_ms)),
             json_or_null(!m->reachable && m->out_after_ms != SHOAL_FOREVER, json_uint("out_ms", m->out_after_ms)),
             json_or_null(m->maintenance_ms > 0, json_uint("maintenance_ms", m->maintenance_ms)));
    scrubbed_print_json(w, m);
    JSON_PUT(w, json_text("host", m->host));
    put_usable(w, m->usable);
    json_close(w);
}

void status_print_json(FILE *out, const struct status_page *a, bool all) {
    struct json_writer w = json_begin_object(out);
    put_verdict(&w, a->swarm, a->hides_files);
    put_swarm(&w, a);
    json_open_array(&w, "members");
    for (size_t i = 0; i < a->swarm->node_count; i++) {
        if (is_shown(a->swarm->nodes[i], all)) {
            put_member(&w, a->swarm->nodes[i]);
        }
    }
    json_end(&w);
}
