/* The `settings` of a job's specification: the NAME=VALUE strings that only agents interpret.
 *
 *     port=NAME[:NUMBER]  A TCP port; the agent picks a free number unless one is given. Repeatable. A service is
 *                         listed in service discovery under the job's name, with its first port.
 *     check=CHECK         "tcp", "http", "http:/PATH" (all on the first port), or a shell command.
 *     check-every=DURATION
 *     timeout=DURATION    The longest run of one attempt.
 *     signal=NAME         The stop signal, such as TERM (the default), SIGINT or usr1.
 *     pids=NUMBER         The most processes and threads.
 *     grant=PREFIX        Client credentials with write access to this prefix. Repeatable.
 *     sandbox=yes         Run under bubblewrap.
 *     min-healthy=DURATION  The submitter's record of `healthy_ms`.
 *     jobs=NUMBER         The most tasks that run at once. The scheduler reads this setting and the next four.
 *     halt=yes            The first failed task stops the job.
 *     template=yes        The job has all placeholders of node/base/placeholder.h.
 *     resume=yes          The job continues a list, so a task replaces no output of another item.
 *     allow-run=yes       Any client of the pool may run or restart the job.
 *     pin=NAME[@VERSION]  The submitter's record of an input that it was asked to pin. Repeatable.
 *     stdin=NONCE         Pass on standard input; see stdin_stream.h. */
#ifndef SHOAL_JOB_SETTINGS_H
#define SHOAL_JOB_SETTINGS_H

#include "cli/lib/shoal_jobs.h"
#include "node/base/job_feature.h"

#define JOB_PORTS_MAX 16
#define JOB_PORT_NAME_MAX 32
#define JOB_GRANTS_MAX 16
#define JOB_CHECK_MAX 1024
#define JOB_NEEDS_MAX 8
#define JOB_SETTINGS_ERROR_SIZE 201

/* The features that agents offer and jobs need. */
#define FEATURE_MEMORY_LIMIT "memory-limit"
#define FEATURE_PIDS_LIMIT "pids-limit"
#define FEATURE_CREDENTIALS "credentials"
#define FEATURE_SANDBOX "sandbox"
/* Every agent offers these, because stored jobs need them. A submission names them too: the needs are a part of a job's
 * identity (jobs_is_same_job), so without them it would replace an equal job. */
#define FEATURE_0_4 "shoal-0.4"
#define FEATURE_0_5 "shoal-0.5"
#define FEATURE_0_6 "shoal-0.6"

struct job_port {
    char name[JOB_PORT_NAME_MAX + 1]; /* as in its environment variable */
    uint16_t number;                  /* 0: any */
};

/* The strings point into the specification. */
struct job_settings {
    struct job_port ports[JOB_PORTS_MAX];
    const char *grants[JOB_GRANTS_MAX];
    size_t port_count, grant_count;
    const char *check;                         /* or NULL */
    uint64_t check_every_ms, timeout_ms, pids; /* the last two may be 0, for no limit */
    uint64_t healthy_ms;                       /* 0: the default */
    int stop_signal;
    bool sandbox, is_template;
    const char *stdin_nonce;              /* NULL without standard input */
    const char *needs[JOB_NEEDS_MAX + 1]; /* for the specification; ends with NULL */
};

/* Parses the settings, and checks the names of inputs and outputs. An unknown setting is an error, so that no agent
 * ignores a limit of a later release. Returns false with a message that names the setting as an option. */
bool job_settings_parse(const struct shoal_job_spec *spec, struct job_settings *out,
                        char error[JOB_SETTINGS_ERROR_SIZE]);
/* Adds a feature to `needs`, unless it is there. */
void job_settings_need(struct job_settings *s, const char *feature);
/* Whether the name of a stored file or directory is also a relative path that stays below a directory. */
bool job_path_is_safe(const char *name);
/* If so, the names of the outputs are unknown until the tasks have run. */
bool job_has_output_directory(const struct shoal_job_spec *spec);
/* The path of an HTTP check, or NULL for any other check. */
const char *job_check_path(const char *check);

#endif
