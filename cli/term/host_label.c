/* Derives the label of a host from the names of its nodes. */
#include "cli/term/host_label.h"

#include <stdio.h>
#include <string.h>

#define HASH_DIGITS 16

static bool is_hash(const char *host) {
    return strlen(host) == HASH_DIGITS && strspn(host, "0123456789abcdef") == HASH_DIGITS;
}

static bool starts_with_words(const char *name, const char *words, size_t size) {
    return strncmp(name, words, size) == 0 && (name[size] == '\0' || name[size] == '-');
}

/* "nas-disk1" and "nas-disk2" give "nas". Names with no common start give the first of them. */
static void derive_label(const struct shoal_swarm *swarm, const char *host, char out[HOST_LABEL_SIZE]) {
    size_t size = 0;
    out[0] = '\0';
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->state == SHOAL_NODE_GONE || !node->host || strcmp(node->host, host) != 0) {
            continue;
        }
        if (out[0] == '\0') {
            (void)snprintf(out, HOST_LABEL_SIZE, "%s", node->name);
            size = strlen(out);
        }
        while (size > 0 && !(starts_with_words(out, out, size) && starts_with_words(node->name, out, size))) {
            size--;
        }
    }
    if (size > 0) {
        out[size] = '\0';
    }
}

/* Whether the label could also mean the host of this node. */
static bool could_mean(const struct shoal_swarm *swarm, const char *label, const struct shoal_node *node) {
    char other[HOST_LABEL_SIZE];
    if (strcmp(node->host, label) == 0) {
        return true;
    }
    if (!starts_with_words(node->name, label, strlen(label))) {
        return false;
    }
    derive_label(swarm, node->host, other);
    return strcmp(other, label) == 0;
}

const char *host_label(const struct shoal_swarm *swarm, const char *host, char out[HOST_LABEL_SIZE]) {
    if (!host || !is_hash(host)) {
        return host;
    }
    derive_label(swarm, host, out);
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->host && strcmp(node->host, host) != 0 && could_mean(swarm, out, node)) {
            return host;
        }
    }
    return out[0] != '\0' ? out : host;
}

const char *host_of_label(const struct shoal_swarm *swarm, const char *label) {
    for (size_t i = 0; i < swarm->node_count; i++) {
        const char *host = swarm->nodes[i]->host;
        if (host && strcmp(HOST_LABEL(swarm, host), label) == 0) {
            return host;
        }
    }
    return label;
}
