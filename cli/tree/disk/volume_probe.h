/* Finds the limits of the file system that holds an open directory. Nothing here fails: it guesses instead. */
#ifndef SHOAL_TREE_VOLUME_PROBE_H
#define SHOAL_TREE_VOLUME_PROBE_H

#include "cli/tree/plan/volume.h"

/* Judges by the type of the file system, and writes nothing. `above` describes the parent directory, or is NULL. */
struct volume volume_guess(int directory, const struct volume *above);
/* Unless the type is known to hold everything, this also tries each feature with empty temporary files. */
struct volume volume_probe(int directory, const struct volume *above);
/* Measures only `time_unit_ns`, which varies even among those types. Returns 0 if the directory is not writable. */
uint32_t volume_probe_time_unit(int directory);

#endif
