/* The status of a job that has run on Linux. */
#ifndef SHOAL_WINDOWS_SYS_WAIT_H
#define SHOAL_WINDOWS_SYS_WAIT_H

#define WTERMSIG(status) (0x7f & (status))
#define WEXITSTATUS(status) (0xff & (status) >> 8)
#define WIFSIGNALED(status) (WTERMSIG(status) != 0)

#endif
