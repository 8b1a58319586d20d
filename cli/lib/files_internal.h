/* Shared by the files that implement the file operations of shoal.h. */
#ifndef SHOAL_LIB_FILES_INTERNAL_H
#define SHOAL_LIB_FILES_INTERNAL_H

#include "cli/lib/internal.h"
#include "cli/lib/core/files/files.h"

extern const struct client_hasher lib_threaded_hasher, lib_serial_hasher;
extern const struct client_worker lib_threaded_worker;

/* Encodes the options of a change into a PUT, COMPOSE, RM, RESTORE or COPY. The attributes may point into `space`,
 * which the caller releases. Returns NULL, or the reason why the options are invalid. */
const char *lib_apply_change_options(const struct shoal_change_options *options, struct client_message *message,
                                     struct buf *space);
const char *lib_apply_update_options(const struct shoal_update_options *options, struct client_message *message);
/* Sets the summary and the details, and the lock unless it is NULL. Returns as above. */
const char *lib_apply_system(const struct shoal_system *system, const struct shoal_object_lock *lock,
                             struct system_part *out);
bool lib_version_is_set(const struct shoal_version *version /* or NULL */);
struct shoal_attributes lib_attributes(const struct attributes *attributes);
/* Sets the members of `file` that come from the system part. They point to the same bytes. */
void lib_describe_system(struct client_op *op, struct shoal_file *file, const struct system_part *system);
/* Decodes the pairs of file->attributes into the operation's scratch space, and copies the name there. ERR_NOMEM. */
int lib_describe_file(struct shoal_op *op, struct shoal_file *file, struct client_text name);

extern const struct client_master_keys lib_master_keys;

#endif
