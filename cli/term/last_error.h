/* For a caller that also reports a failure elsewhere than on standard error. */
#ifndef SHOAL_CLI_LAST_ERROR_H
#define SHOAL_CLI_LAST_ERROR_H

/* The text of this thread's last cli_error, or "". */
const char *cli_last_error(void);

#endif
