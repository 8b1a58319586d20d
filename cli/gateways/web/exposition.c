#include "cli/gateways/web/exposition.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

#define FAMILIES_MAX 512
#define NAME_SIZE 128
#define HELP "# HELP "

struct web_family {
    char name[NAME_SIZE];
    uint32_t first_node; /* whose comments it has */
    FILE *out;
    char *text;
    size_t size;
};

struct web_exposition {
    struct web_family families[FAMILIES_MAX];
    size_t count;
};

struct web_exposition *web_exposition_new(void) {
    struct web_exposition *e = calloc(1, sizeof(*e));
    CHECK(e);
    return e;
}

void web_exposition_free(struct web_exposition *e) {
    for (size_t i = 0; e && i < e->count; i++) {
        (void)fclose(e->families[i].out);
        free(e->families[i].text);
    }
    free(e);
}

/* Returns NULL beyond the limits. `name` ends at a space. */
static struct web_family *family_of(struct web_exposition *e, const char *name, uint32_t node) {
    const size_t size = strcspn(name, " \n");
    for (size_t i = 0; i < e->count; i++) {
        if (strlen(e->families[i].name) == size && memcmp(e->families[i].name, name, size) == 0) {
            return &e->families[i];
        }
    }
    if (size >= NAME_SIZE || e->count == FAMILIES_MAX) {
        return NULL;
    }
    struct web_family *f = &e->families[e->count++];
    memcpy(f->name, name, size);
    f->first_node = node;
    f->out = open_memstream(&f->text, &f->size);
    CHECK(f->out);
    return f;
}

static void add_sample(struct web_family *f, uint32_t node, const char *line, size_t size) {
    const size_t name_size = strcspn(line, "{ \n");
    const bool has_labels = line[name_size] == '{';
    fprintf(f->out, "%.*s{node=\"%" PRIu32 "\"%c%.*s\n", (int)name_size, line, node, has_labels ? ',' : '}',
            (int)(size - name_size - has_labels), line + name_size + has_labels);
}

void web_exposition_add(struct web_exposition *e, uint32_t node, const char *text) {
    struct web_family *f = NULL;
    for (size_t size; *text; text += size + (text[size] == '\n')) {
        size = strcspn(text, "\n");
        if (strncmp(text, HELP, strlen(HELP)) == 0) {
            f = family_of(e, text + strlen(HELP), node);
        }
        if (f && text[0] == '#' && f->first_node == node) {
            fprintf(f->out, "%.*s\n", (int)size, text);
        } else if (f && text[0] != '#' && size > 0) {
            add_sample(f, node, text, size);
        }
    }
}

/* ---- the status ------------------------------------------------------------------------------------------------- */

static void print_gauge(FILE *out, const char *name, const char *help) {
    fprintf(out, HELP "%s %s\n# TYPE %s gauge\n", name, help, name);
}

static void print_label(FILE *out, const char *name, const char *value) {
    fprintf(out, ",%s=\"", name);
    for (; value && *value; value++) {
        if (*value == '\n' || *value == '"' || *value == '\\') {
            putc('\\', out);
        }
        putc(*value == '\n' ? 'n' : *value, out);
    }
    putc('"', out);
}

static void print_nodes(FILE *out, const struct shoal_swarm *s) {
    print_gauge(out, "shoal_node_up", "Whether the node is reachable.");
    for (size_t i = 0; i < s->node_count; i++) {
        if (s->nodes[i]->state != SHOAL_NODE_GONE) {
            fprintf(out, "shoal_node_up{node=\"%" PRIu32 "\"} %d\n", s->nodes[i]->number, s->nodes[i]->reachable);
        }
    }
    print_gauge(out, "shoal_node_maintenance", "Whether the node is in maintenance.");
    for (size_t i = 0; i < s->node_count; i++) {
        if (s->nodes[i]->state != SHOAL_NODE_GONE) {
            fprintf(out, "shoal_node_maintenance{node=\"%" PRIu32 "\"} %d\n", s->nodes[i]->number,
                    s->nodes[i]->maintenance_ms > 0);
        }
    }
    print_gauge(out, "shoal_node_info", "The node's settings and state, in its labels.");
    for (size_t i = 0; i < s->node_count; i++) {
        const struct shoal_node *n = s->nodes[i];
        if (n->state != SHOAL_NODE_GONE) {
            fprintf(out, "shoal_node_info{node=\"%" PRIu32 "\"", n->number);
            print_label(out, "name", n->name);
            print_label(out, "host", n->host);
            print_label(out, "zone", n->zone);
            print_label(out, "state", n->state_name);
            fputs("} 1\n", out);
        }
    }
}

static void print_verdict(FILE *out, const struct shoal_swarm *s) {
    print_gauge(out, "shoal_swarm_health", "The verdict of 'shoal status': 0 ok, 1 degraded, 2 unavailable.");
    fprintf(out, "shoal_swarm_health %d\n", s->health);
    print_gauge(out, "shoal_swarm_reason", "The reasons and notes of the verdict.");
    for (size_t i = 0; i < s->reason_count; i++) {
        size_t first = 0;
        while (strcmp(s->reasons[first].name, s->reasons[i].name) != 0) {
            first++;
        }
        if (first == i) {
            fprintf(out, "shoal_swarm_reason{reason=\"%s\",state=\"%s\"} 1\n", s->reasons[i].name,
                    shoal_health_name(s->reasons[i].health));
        }
    }
    print_gauge(out, "shoal_swarm_arcs", "Arcs of the swarm, by state.");
    fprintf(out,
            "shoal_swarm_arcs{state=\"healthy\"} %" PRIu32 "\nshoal_swarm_arcs{state=\"under_replicated\"} %" PRIu32
            "\nshoal_swarm_arcs{state=\"leaderless\"} %" PRIu32 "\n",
            s->arcs_healthy, s->arcs_under_replicated, s->arcs_leaderless);
}

void web_exposition_print(struct web_exposition *e, const struct shoal_swarm *swarm, FILE *out) {
    for (size_t i = 0; i < e->count; i++) {
        CHECK(fflush(e->families[i].out) == 0);
        (void)fwrite(e->families[i].text, 1, e->families[i].size, out);
    }
    print_nodes(out, swarm);
    print_verdict(out, swarm);
}
