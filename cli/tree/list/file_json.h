/* Stored files as JSON objects, for 'shoal ls', 'shoal stat' and the dashboard. */
#ifndef SHOAL_CLI_TREE_FILE_JSON_H
#define SHOAL_CLI_TREE_FILE_JSON_H

#include <stdio.h>

#include "cli/lib/shoal.h"
#include "cli/term/format.h"
#include "cli/term/json.h"

#define FILE_MODE_SIZE 16

/* Adds the name, size, time, version and digest to an open object. */
void file_json_version(struct json_writer *writer, const struct shoal_file *file);
/* Adds an entry of a listing to an open object. `versions` adds whether it is a kept version. */
void file_json_entry(struct json_writer *writer, const struct shoal_file *file, bool is_folder, bool versions);
/* Adds the result of shoal_stat to an open object. */
void file_json_details(struct json_writer *writer, const struct shoal_file *file);

/* The mode and the modification time of the original file. Returns false if they were not stored. */
bool file_source(const struct shoal_attributes *attributes, char mode[FILE_MODE_SIZE], char changed[FORMAT_TIME_MAX]);
const char *file_source_type(const struct shoal_attributes *attributes);
/* The mode of a lock that has a retention. */
const char *file_retention_name(const struct shoal_object_lock *lock);
const char *file_encryption_name(const struct shoal_file *file); /* NULL for a plain file */

#endif
