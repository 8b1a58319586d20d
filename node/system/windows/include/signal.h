/* Ctrl-C is SIGINT, Ctrl-Break is SIGQUIT, and a closed console is SIGTERM. Their handlers run on a new thread, so
 * masks have no effect. An unreadable page of a mapped file is SIGBUS. Other signals come only from the process. */
#ifndef SHOAL_SYSTEM_WINDOWS_SIGNAL_H
#define SHOAL_SYSTEM_WINDOWS_SIGNAL_H

#include <sys/types.h>
#include_next <signal.h>

#define SIGHUP 1
#define SIGQUIT 3
#define SIGBUS 10
#define SIGPIPE 13
#define SIGALRM 14
#define SIGXFSZ 16
#define SIGTSTP 20

#define SA_RESTART 0
#define SA_SIGINFO 1

#undef pthread_sigmask
#define pthread_sigmask sigprocmask
#define SIG_BLOCK 0
#define SIG_SETMASK 2

typedef _sigset_t sigset_t;

typedef struct {
    void *si_addr;
} siginfo_t;

struct sigaction {
    void (*sa_handler)(int number);
    void (*sa_sigaction)(int number, siginfo_t *info, void *context); /* only for SIGBUS */
    sigset_t sa_mask;
    int sa_flags;
};

int sigaction(int number, const struct sigaction *action, struct sigaction *ret_before);
__p_sig_fn_t signal(int number, __p_sig_fn_t handler) REPLACES(signal);
int raise(int number) REPLACES(raise);
unsigned alarm(unsigned seconds); /* It cannot be cancelled. */
int sigemptyset(sigset_t *set);
int sigfillset(sigset_t *set);
int sigprocmask(int how, const sigset_t *set, sigset_t *ret_before);

#endif
