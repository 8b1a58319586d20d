/* Builds a line of text for people. Each function appends to a terminated text, and cuts off the part that does not
 * fit. */
#ifndef SHOAL_PHRASE_H
#define SHOAL_PHRASE_H

#include <stdint.h>

#define PHRASE_SIZE 384
#define PHRASE_NODES_MAX 4 /* entries in a list of nodes; in a longer list, the last one counts the rest */

struct node_list {
    uint32_t count;
    uint32_t first[PHRASE_NODES_MAX];
};
void node_list_append(struct node_list *list, uint32_t node);

void phrase_add(char text[PHRASE_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));
void phrase_plural(char text[PHRASE_SIZE], uint64_t count, const char *one, const char *many);
/* "node 5", "nodes 4 and 5", "nodes 1, 2, 3 and 17 others" */
void phrase_nodes(char text[PHRASE_SIZE], struct node_list list);
void phrase_numbers(char text[PHRASE_SIZE], const char *noun, struct node_list list); /* likewise, with another noun */
void phrase_size(char text[PHRASE_SIZE], uint64_t bytes);                             /* "512 B", "1.5 GiB" */
void phrase_span(char text[PHRASE_SIZE], uint64_t ms);                                /* at least "1 s" */

#endif
