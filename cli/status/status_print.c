#include "cli/status/status_print.h"

#include <string.h>

#include "cli/term/format.h"
#include "cli/status/scrub_text.h"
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
    char swarm[HEX_SIZE(sizeof(s->id))], time[FORMAT_TIME_MAX];
    hex_encode(s->id, sizeof(s->id), swarm);
    format_time(a->time_ms, time);
    fprintf(out, "\ntime      %s\nswarm     %s\nepoch     %llu\nreplicas  %u\n", time, swarm,
            (unsigned long long)s->epoch, s->replicas);
    fprintf(out, "arcs      %u: %u healthy, %u under-replicated, %u leaderless\n", s->arcs, s->arcs_healthy,
            s->arcs_under_replicated, s->arcs_leaderless);
    if (s->coded_chunks > 0) {
        char size[FORMAT_SIZE_MAX];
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

static void print_verdict_json(FILE *out, const struct shoal_swarm *v, bool hides_files) {
    fprintf(out, "\"verdict\":{\"state\":\"%s\",\"reasons\":[", shoal_health_name(v->health));
    for (size_t i = 0; i < v->reason_count; i++) {
        const struct shoal_reason *r = &v->reasons[i];
        const bool names_files = strcmp(r->name, "unreadable") == 0 || strcmp(r->name, "chunks") == 0;
        const char *text = hides_files && names_files ? "data is lost, so some files are unreadable" : r->text;
        fprintf(out, "%s{\"name\":\"%s\",\"state\":\"%s\",", i > 0 ? "," : "", r->name, shoal_health_name(r->health));
        format_json_pair(out, "what", text, strlen(text));
        putc(',', out);
        format_json_pair(out, "remedy", r->remedy, strlen(r->remedy));
        putc('}', out);
    }
    fputs("]},", out);
}

static void print_head_json(FILE *out, const struct status_page *a) {
    const struct shoal_swarm *s = a->swarm;
    char swarm[HEX_SIZE(sizeof(s->id))], time[FORMAT_TIME_MAX];
    hex_encode(s->id, sizeof(s->id), swarm);
    format_time(a->time_ms, time);
    fprintf(out, "\"time\":\"%s\",\"swarm\":\"%s\",\"self\":%u,\"epoch\":%llu,\"replicas\":%u,", time, swarm, s->self,
            (unsigned long long)s->epoch, s->replicas);
    fprintf(out, "\"clocks_differ_ms\":%llu,", (unsigned long long)s->clocks_differ_ms);
    fprintf(out, "\"arcs\":{\"total\":%u,\"healthy\":%u,\"under_replicated\":%u,\"leaderless\":%u},\"copies\":[",
            s->arcs, s->arcs_healthy, s->arcs_under_replicated, s->arcs_leaderless);
    for (unsigned k = 0; k < s->copies_count; k++) {
        fprintf(out, "%s%u", k > 0 ? "," : "", s->copies[k]);
    }
    fprintf(out, "],\"damage\":{");
    for (size_t kind = 0; kind < s->corruption_count; kind++) {
        const struct shoal_corruption *count = &s->corruption[kind];
        fprintf(out, "%s\"%s\":{\"found\":%llu,\"mended\":%llu}", kind > 0 ? "," : "", s->corruption[kind].kind,
                (unsigned long long)count->found, (unsigned long long)count->repaired);
    }
    fprintf(out, "},\"coded\":{\"chunks\":%llu,\"bytes\":%llu},", (unsigned long long)s->coded_chunks,
            (unsigned long long)s->coded_bytes);
}

/* These fields are known only for a reachable member. */
static void print_reachable_json(FILE *out, const struct shoal_node *m) {
    fprintf(out, ",\"used\":%llu,\"disk\":\"%s\",\"clock_ms\":%lld,\"damage\":{\"found\":%llu,\"mended\":%llu}",
            (unsigned long long)m->used, m->disk, (long long)m->clock_offset_ms,
            (unsigned long long)m->corruption_found, (unsigned long long)m->corruption_repaired);
    fprintf(out, ",\"silent_ms\":null,\"out_ms\":null");
}

static void print_unreachable_json(FILE *out, const struct shoal_node *m) {
    fprintf(out, ",\"used\":null,\"disk\":null,\"clock_ms\":null,\"damage\":null,\"silent_ms\":%llu",
            (unsigned long long)m->unreachable_ms);
    if (m->out_after_ms == SHOAL_FOREVER) {
        fprintf(out, ",\"out_ms\":null");
    } else {
        fprintf(out, ",\"out_ms\":%llu", (unsigned long long)m->out_after_ms);
    }
}

static void print_member_json(FILE *out, const struct shoal_node *m) {
    char id[HEX_SIZE(sizeof(m->id))];
    hex_encode(m->id, sizeof(m->id), id);
    fprintf(out, "{\"node\":%u,", m->number);
    format_json_pair(out, "name", m->name, strlen(m->name));
    fprintf(out, ",\"id\":\"%s\",", id);
    format_json_pair(out, "addr", m->address, strlen(m->address));
    putc(',', out);
    format_json_pair(out, "zone", m->zone, strlen(m->zone));
    fprintf(out, ",\"state\":\"%s\",\"alive\":%s,\"capacity\":%llu,\"leaders\":%u,\"replicas\":%u,\"clock_off\":%s",
            m->state_name, m->reachable ? "true" : "false", (unsigned long long)m->capacity, m->leaders, m->replicas,
            m->clock_ignored ? "true" : "false");
    if (m->reachable) {
        print_reachable_json(out, m);
    } else {
        print_unreachable_json(out, m);
    }
    if (m->maintenance_ms > 0) {
        fprintf(out, ",\"maintenance_ms\":%llu", (unsigned long long)m->maintenance_ms);
    } else {
        fprintf(out, ",\"maintenance_ms\":null");
    }
    fprintf(out, ",\"scrub\":");
    scrubbed_print_json(out, m);
    putc(',', out);
    if (m->host) {
        format_json_pair(out, "host", m->host, strlen(m->host));
    } else {
        fputs("\"host\":null", out);
    }
    putc('}', out);
}

void status_print_json(FILE *out, const struct status_page *a, bool all) {
    bool first = true;
    putc('{', out);
    print_verdict_json(out, a->swarm, a->hides_files);
    print_head_json(out, a);
    fputs("\"members\":[", out);
    for (size_t i = 0; i < a->swarm->node_count; i++) {
        if (is_shown(a->swarm->nodes[i], all)) {
            fputs(first ? "" : ",", out);
            print_member_json(out, a->swarm->nodes[i]);
            first = false;
        }
    }
    fputs("]}\n", out);
}
