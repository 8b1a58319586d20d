/* The configuration file of a node: lines of the form "name = value", named like the options of `shoal node`.
 *
 * The parser accepts comments (# or ;), quoted values, "name value", "name: value" and "--name=value". It knows only
 * the syntax; node_options.c knows the names and the values. */
#ifndef SHOAL_NODE_CONFIG_H
#define SHOAL_NODE_CONFIG_H

#include <limits.h>
#include <stddef.h>

#define NODE_CONFIG_SIZE_MAX 16384
#define NODE_CONFIG_ENTRIES_MAX 64
#define NODE_CONFIG_NAME_SIZE 24 /* shorter than any ticket, so that an error may repeat a name */
#define NODE_CONFIG_ERROR_MAX (PATH_MAX + 256)

struct node_config_entry {
    char name[NODE_CONFIG_NAME_SIZE]; /* lower case, with '-' for '_' */
    char *value;                      /* points into `values` */
    unsigned line;                    /* counted from 1 */
};

struct node_config {
    char text[NODE_CONFIG_SIZE_MAX + 1];   /* the file, as TEXT_LINES */
    char values[NODE_CONFIG_SIZE_MAX + 1]; /* a copy that the parser cuts into values */
    struct node_config_entry entries[NODE_CONFIG_ENTRIES_MAX];
    unsigned count;
    char error[NODE_CONFIG_ERROR_MAX]; /* "FILE:LINE: cause" after a failure */
};

/* Parses `size` bytes with LF line ends; `path` appears only in errors. ERR_INVALID, ERR_TOO_LARGE. */
int node_config_parse(struct node_config *c, const char *path, const char *text, size_t size);
/* Reads and parses a file. Also ERR_NOT_FOUND and ERR_IO, which leave `c` without text or entries. */
int node_config_load(struct node_config *c, const char *path);
/* The first entry with that name, or NULL. */
const struct node_config_entry *node_config_find(const struct node_config *c, const char *name);
/* Replaces every line that sets `name` with one line for each of `values`, at the place of the first such line or at
 * the end. Other lines stay as they are. ERR_INVALID for a value that no line can hold; ERR_TOO_LARGE. */
int node_config_set(struct node_config *c, const char *path, const char *name, const char *const *values, size_t count);

#endif
