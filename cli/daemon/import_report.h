/* The output of `shoal import`, as text or JSON. Problems also go to standard error. The caller serializes all calls.
 */
#ifndef SHOAL_IMPORT_REPORT_H
#define SHOAL_IMPORT_REPORT_H

#include "cli/daemon/import_transfer.h"
#include "cli/term/json.h"

struct import_report {
    bool json, verbose, dry_run;
    struct json_writer out;
    uint64_t files, counts[IMPORT_RESULTS], renamed;
    uint64_t size_bytes;                  /* of the files that were stored or replaced */
    struct incomplete_bucket *incomplete; /* buckets that have names in arcs that are not complete */
    char last_bucket[OLD_BUCKET_MAX + 1];
};

void import_report_begin(struct import_report *r);
void import_report_file(struct import_report *r, const struct import_transfer *t, enum import_result result);
/* Prints the summary, releases the report, and returns the exit status. `stopped` is CLI_DONE, or the exit status of
 * the error that ended the import early. */
int import_report_end(struct import_report *r, const struct old_swarm *swarm, int stopped);

#endif
