/* Merges the metrics of several nodes into one text, in which each sample has a `node` label. The text format of
 * Prometheus wants all samples of a metric together, and the nodes may run different releases. Pure. */
#ifndef SHOAL_WEB_EXPOSITION_H
#define SHOAL_WEB_EXPOSITION_H

#include <stdio.h>

#include "cli/lib/shoal.h"

struct web_exposition *web_exposition_new(void);
void web_exposition_free(struct web_exposition *e); /* NULL is fine */
/* Adds a text from shoal_metrics_result. */
void web_exposition_add(struct web_exposition *e, uint32_t node, const char *text);
/* Prints the merged metrics, and then those that describe the swarm's status. */
void web_exposition_print(struct web_exposition *e, const struct shoal_swarm *swarm, FILE *out);

#endif
