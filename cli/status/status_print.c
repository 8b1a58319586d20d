#include "cli/status/status_print.h"

#include <string.h>

#include "cli/term/format.h"
#include "cli/status/scrub_text.h"
#include "crypto/digest.h"
#include "node/peers/clocks.h"

#define SHORT_ID 6 /* bytes of an id that are enough for a person to tell nodes apart */

static bool is_shown(const struct client_member *m, bool all) {
    return all || m->state != MEMBER_GONE;
}

/* ---- for people ------------------------------------------------------------------------------------------------- */

static void print_verdict(FILE *out, const struct swarm_verdict *v) {
    if (v->state == VERDICT_OK) {
        fputs("ok\n", out);
    }
    for (uint32_t i = 0; i < v->count; i++) {
        const struct verdict_reason *r = &v->reasons[i];
        fprintf(out, "%s: %s\n", r->state == VERDICT_OK ? "note" : verdict_name(r->state), r->what);
        if (r->remedy[0] != '\0') {
            fprintf(out, "    %s\n", r->remedy);
        }
    }
}

/* What the node that was asked has found since its start. */
static void print_damage(FILE *out, const struct damage_count *counts) {
    bool any = false;
    fprintf(out, "damage    ");
    for (int kind = 0; kind < DAMAGE_KINDS_COUNT; kind++) {
        if (counts[kind].found == 0 && counts[kind].mended == 0) {
            continue;
        }
        fprintf(out, "%s%s: %llu found, %llu mended", any ? "; " : "", damage_name((enum damage_kind)kind),
                (unsigned long long)counts[kind].found, (unsigned long long)counts[kind].mended);
        any = true;
    }
    fprintf(out, "%s\n", any ? "" : "none found");
}

static void print_head(FILE *out, const struct swarm_answer *a) {
    const struct client_message *m = &a->status;
    char swarm[HEX_SIZE(sizeof(m->u.status_reply.swarm))], time[FORMAT_TIME_MAX];
    hex_encode(m->u.status_reply.swarm, sizeof(m->u.status_reply.swarm), swarm);
    format_time(a->asked_ms, time);
    fprintf(out, "\ntime      %s\nswarm     %s\nepoch     %llu\nreplicas  %u\n", time, swarm,
            (unsigned long long)m->u.status_reply.epoch, m->u.status_reply.replicas);
    fprintf(out, "arcs      %u: %u healthy, %u under-replicated, %u leaderless\n", m->u.status_reply.arcs_total,
            m->u.status_reply.arcs_healthy, m->u.status_reply.arcs_under, m->u.status_reply.arcs_leaderless);
    if (a->repaired_ms > 0) {
        char span[CLOCKS_SPAN_MAX];
        clocks_span((int64_t)a->repaired_ms, span);
        fprintf(out, "repair    about %s to go\n", span);
    }
    print_damage(out, m->u.status_reply.damage);
    fprintf(out, "\n  node  name          id            address                 zone      state      seen         used "
                 "of capacity    "
                 "leaders  replicas\n");
}

static void print_member(FILE *out, const struct client_member *m, bool self) {
    char id[HEX_SIZE(SHORT_ID)], used[FORMAT_SIZE_MAX] = "-", capacity[FORMAT_SIZE_MAX];
    hex_encode(m->id, SHORT_ID, id);
    if (m->alive) {
        format_size(m->used, used);
    }
    format_size(m->capacity, capacity);
    fprintf(out, "%c%5u  %-12s  %s  %-22s  %-8s  %-9s  %-5s  %10s of %-10s  %7u  %8u\n", self ? '*' : ' ', m->node,
            m->name[0] != '\0' ? m->name : "-", id, m->addr, m->zone[0] != '\0' ? m->zone : "-",
            member_state_name((enum member_state)m->state),
            !m->alive               ? (m->away_ms > 0 ? "away" : "dead")
            : m->disk == DISK_WORKS ? "alive"
                                    : disk_state_name(m->disk),
            used, capacity, m->leaders, m->replicas);
    if (m->clock_off) {
        char span[CLOCKS_SPAN_MAX];
        clocks_span(m->clock_ms, span);
        fprintf(out, "        its clock is %s %s the majority's and is ignored; set the time\n", span,
                m->clock_ms > 0 ? "ahead of" : "behind");
    }
}

static void print_hosts(FILE *out, const struct swarm_answer *a) {
    if (!facts_find(&a->facts, FACT_HOST, 0)) {
        return;
    }
    fputs("\nhosts\n", out);
    for (uint32_t i = 0; i < a->count; i++) {
        const struct fact *host = facts_find(&a->facts, FACT_HOST, a->members[i].node);
        if (a->members[i].state != MEMBER_GONE) {
            fprintf(out, "  node %u is on %s\n", a->members[i].node, host ? host->text : "an unknown host");
        }
    }
}

void status_print_text(FILE *out, const struct swarm_answer *a, bool all) {
    print_verdict(out, &a->verdict);
    print_head(out, a);
    for (uint32_t i = 0; i < a->count; i++) {
        if (is_shown(&a->members[i], all)) {
            print_member(out, &a->members[i], a->members[i].node == a->status.u.status_reply.self);
        }
    }
    print_hosts(out, a);
    fputs("\nscrub\n", out);
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->members[i].state != MEMBER_GONE) {
            fputs("  ", out);
            scrubbed_print_text(out, &a->members[i]);
        }
    }
}

/* ---- for programs ----------------------------------------------------------------------------------------------- */

static void print_verdict_json(FILE *out, const struct swarm_verdict *v) {
    fprintf(out, "\"verdict\":{\"state\":\"%s\",\"reasons\":[", verdict_name(v->state));
    for (uint32_t i = 0; i < v->count; i++) {
        const struct verdict_reason *r = &v->reasons[i];
        fprintf(out, "%s{\"name\":\"%s\",\"state\":\"%s\",", i > 0 ? "," : "", r->name, verdict_name(r->state));
        format_json_pair(out, "what", r->what, strlen(r->what));
        putc(',', out);
        format_json_pair(out, "remedy", r->remedy, strlen(r->remedy));
        putc('}', out);
    }
    fputs("]},", out);
}

static void print_head_json(FILE *out, const struct swarm_answer *a) {
    const struct client_message *m = &a->status;
    char swarm[HEX_SIZE(sizeof(m->u.status_reply.swarm))], time[FORMAT_TIME_MAX];
    hex_encode(m->u.status_reply.swarm, sizeof(m->u.status_reply.swarm), swarm);
    format_time(a->asked_ms, time);
    fprintf(out, "\"time\":\"%s\",\"swarm\":\"%s\",\"self\":%u,\"epoch\":%llu,\"replicas\":%u,", time, swarm,
            m->u.status_reply.self, (unsigned long long)m->u.status_reply.epoch, m->u.status_reply.replicas);
    fprintf(out, "\"clocks_differ_ms\":%llu,", (unsigned long long)m->u.status_reply.clocks_differ_ms);
    fprintf(out, "\"arcs\":{\"total\":%u,\"healthy\":%u,\"under_replicated\":%u,\"leaderless\":%u},\"copies\":[",
            m->u.status_reply.arcs_total, m->u.status_reply.arcs_healthy, m->u.status_reply.arcs_under,
            m->u.status_reply.arcs_leaderless);
    for (unsigned k = 0; k < m->u.status_reply.copies_count; k++) {
        fprintf(out, "%s%u", k > 0 ? "," : "", m->u.status_reply.copies[k]);
    }
    fprintf(out, "],\"damage\":{");
    for (int kind = 0; kind < DAMAGE_KINDS_COUNT; kind++) {
        const struct damage_count *count = &m->u.status_reply.damage[kind];
        fprintf(out, "%s\"%s\":{\"found\":%llu,\"mended\":%llu}", kind > 0 ? "," : "",
                damage_name((enum damage_kind)kind), (unsigned long long)count->found,
                (unsigned long long)count->mended);
    }
    fprintf(out, "},");
}

/* What is known of a member only while it is heard. */
static void print_heard_json(FILE *out, const struct client_member *m) {
    fprintf(out, ",\"used\":%llu,\"disk\":\"%s\",\"clock_ms\":%lld,\"damage\":{\"found\":%llu,\"mended\":%llu}",
            (unsigned long long)m->used, disk_state_name(m->disk), (long long)m->clock_ms,
            (unsigned long long)m->damage.found, (unsigned long long)m->damage.mended);
    fprintf(out, ",\"silent_ms\":null,\"out_ms\":null");
}

static void print_silent_json(FILE *out, const struct client_member *m) {
    fprintf(out, ",\"used\":null,\"disk\":null,\"clock_ms\":null,\"damage\":null,\"silent_ms\":%llu",
            (unsigned long long)m->silent_ms);
    if (m->out_ms == CLIENT_NEVER) {
        fprintf(out, ",\"out_ms\":null");
    } else {
        fprintf(out, ",\"out_ms\":%llu", (unsigned long long)m->out_ms);
    }
}

static void print_member_json(FILE *out, const struct client_member *m, const struct fact *host) {
    char id[HEX_SIZE(sizeof(m->id))];
    hex_encode(m->id, sizeof(m->id), id);
    fprintf(out, "{\"node\":%u,", m->node);
    format_json_pair(out, "name", m->name, strlen(m->name));
    fprintf(out, ",\"id\":\"%s\",", id);
    format_json_pair(out, "addr", m->addr, strlen(m->addr));
    putc(',', out);
    format_json_pair(out, "zone", m->zone, strlen(m->zone));
    fprintf(out, ",\"state\":\"%s\",\"alive\":%s,\"capacity\":%llu,\"leaders\":%u,\"replicas\":%u,\"clock_off\":%s",
            member_state_name((enum member_state)m->state), m->alive ? "true" : "false",
            (unsigned long long)m->capacity, m->leaders, m->replicas, m->clock_off ? "true" : "false");
    if (m->alive) {
        print_heard_json(out, m);
    } else {
        print_silent_json(out, m);
    }
    if (m->away_ms > 0) {
        fprintf(out, ",\"maintenance_ms\":%llu", (unsigned long long)m->away_ms);
    } else {
        fprintf(out, ",\"maintenance_ms\":null");
    }
    fprintf(out, ",\"scrub\":");
    scrubbed_print_json(out, m);
    putc(',', out);
    if (host) {
        format_json_pair(out, "host", host->text, strlen(host->text));
    } else {
        fputs("\"host\":null", out);
    }
    putc('}', out);
}

void status_print_json(FILE *out, const struct swarm_answer *a, bool all) {
    bool first = true;
    putc('{', out);
    print_verdict_json(out, &a->verdict);
    print_head_json(out, a);
    fputs("\"members\":[", out);
    for (uint32_t i = 0; i < a->count; i++) {
        if (is_shown(&a->members[i], all)) {
            fputs(first ? "" : ",", out);
            print_member_json(out, &a->members[i], facts_find(&a->facts, FACT_HOST, a->members[i].node));
            first = false;
        }
    }
    fputs("]}\n", out);
}
