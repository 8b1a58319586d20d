/* A service or a periodic job as a file: a JSON object with "name", "command", and the long options of 'shoal job add'
 * that describe a job. A value is a string, a number, a boolean for a flag, or an array for a repeated option. */
#ifndef SHOAL_CLI_JOBS_JOB_FILE_H
#define SHOAL_CLI_JOBS_JOB_FILE_H

#include "cli/jobs/submit/submit_args.h"

/* Prints the file on standard output. */
void job_file_print(const struct shoal_job_spec *spec);
/* Reads the file, or standard input for "-", as the words of "job add NAME OPTION... -- COMMAND...". Prints an error
 * and returns false if it is invalid. The caller releases the words in both cases. */
bool job_file_read(const char *path, struct submit_list *words);

#endif
