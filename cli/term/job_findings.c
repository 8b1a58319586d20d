/* Prints the findings of shoal_job_review, with their remedy. */
#include "cli/term/job_findings.h"

#include <stdio.h>

#include "cli/term/command.h"

#define TIMEOUT_MS 20000

void job_finding_print_json(struct json_writer *json, const struct shoal_job_finding *finding) {
    JSON_PUT_OBJECT(json, NULL, json_text("pool", finding->pool), json_text("name", finding->name),
                    json_bool("stopped", finding->reason != NULL), json_text("reason", finding->reason));
}

static void print_line(const struct shoal_job_finding *finding) {
    if (finding->reason) {
        printf("stopped job %s of pool %s: %s\n", finding->name, finding->pool, finding->reason);
    } else {
        printf("job %s of pool %s continues, and may be this client's: it has no recorded owner, or a job owns it\n",
               finding->name, finding->pool);
    }
}

void job_findings_review(struct shoal *shoal, const char *client, struct json_writer *json) {
    struct shoal_op *op = shoal_op_set_timeout(shoal_job_review(shoal, client), TIMEOUT_MS);
    const struct shoal_job_finding *finding;
    bool may_adopt = false;
    int rc;
    while ((rc = shoal_job_finding_next(op, &finding)) == 0) {
        if (json) {
            job_finding_print_json(json, finding);
        } else {
            print_line(finding);
            may_adopt |= finding->kind != SHOAL_BATCH || !finding->reason;
        }
    }

    if (may_adopt) {
        puts("To keep a job, read it with 'shoal job show NAME --pool POOL', and run 'shoal job adopt NAME --pool "
             "POOL'.\n"
             "To end it, run 'shoal job rm NAME --pool POOL'.");
    }
    if (rc < 0) {
        cli_warning(
            "cannot list all jobs of client %s: %s; agents stop those that exceed its rights, and 'shoal job ls' "
            "marks them",
            client, shoal_op_error(op));
    }
    shoal_op_free(op);
}
