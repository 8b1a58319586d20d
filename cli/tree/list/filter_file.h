/* Reads the lines of an --exclude-from file: gitignore patterns, or the "- " and "+ " rules of rsync and rclone. Pure.
 *
 * A line becomes one rule for each of its readings. "a  # b" is the pattern "a" with a comment, but it also still
 * matches a file that has the whole line as its name. The line ":junk" stands for a built-in set of patterns. */
#ifndef SHOAL_FILTER_FILE_H
#define SHOAL_FILTER_FILE_H

#include "cli/tree/plan/filter.h"

struct filter_file_error {
    size_t line;
    const char *text;  /* of that line; points into the file's text */
    const char *cause; /* with its remedy */
};

/* Adds the rules of `text`, which is TEXT_LINES and is cut up. `file` must outlive the filter. Returns false, with
 * the first line that it has refused, but adds the others. */
bool filter_file_add(struct filter *filter, const char *file, char *text, struct filter_file_error *ret_error);
bool filter_file_add_junk(struct filter *filter, const char *file); /* the rules of the line ":junk" */
/* Returns the pattern of an excluding line, without its sign, quotes and comment. It is cut out of `line`. */
char *filter_file_pattern(char *line);
/* Returns the cause and the remedy if that pattern of this rule may mean any path, and otherwise NULL. */
const char *filter_file_doubt(const struct filter_rule *rule, const char *pattern);

#endif
