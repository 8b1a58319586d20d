/* Delivers the console's events, and faults in mapped files, as signals. libuv's handlers come first. */
#include <signal.h>
#include <stdlib.h>

#include "node/system/windows/libc/files_internal.h"

static SRWLOCK lock;
static struct sigaction actions[NSIG];

int sigaction(int number, const struct sigaction *action, struct sigaction *ret_before) {
    if (number <= 0 || number >= NSIG) {
        return windows_refuse(EINVAL);
    }
    AcquireSRWLockExclusive(&lock);
    if (ret_before) {
        *ret_before = actions[number];
    }
    if (action) {
        actions[number] = *action;
    }
    ReleaseSRWLockExclusive(&lock);
    return 0;
}

__p_sig_fn_t signal(int number, __p_sig_fn_t handler) {
    struct sigaction before = {0};
    if (sigaction(number, &(struct sigaction){.sa_handler = handler}, &before) != 0) {
        return SIG_ERR;
    }
    return before.sa_handler;
}

/* Returns false if the signal has its default effect. */
static bool deliver(int number) {
    struct sigaction action = {0};
    if (sigaction(number, NULL, &action) != 0 || action.sa_handler == SIG_DFL) {
        return false;
    }
    if (action.sa_handler != SIG_IGN) {
        action.sa_handler(number);
    }
    return true;
}

int raise(int number) {
    if (!deliver(number)) {
        exit((int)STATUS_CONTROL_C_EXIT); /* the status by which a shell recognizes an interrupt */
    }
    return 0;
}

static void CALLBACK alarm_due(void *ctx, BOOLEAN has_fired) {
    (void)ctx, (void)has_fired;
    (void)raise(SIGALRM);
}

unsigned alarm(unsigned seconds) {
    HANDLE timer;
    (void)CreateTimerQueueTimer(&timer, NULL, alarm_due, NULL, seconds * 1000, 0, WT_EXECUTEONLYONCE);
    return 0;
}

static BOOL WINAPI console_event_arrived(DWORD event) {
    if (event == CTRL_C_EVENT) {
        return deliver(SIGINT);
    }
    if (event == CTRL_BREAK_EVENT) {
        return deliver(SIGQUIT);
    }
    if (event == CTRL_CLOSE_EVENT && deliver(SIGTERM)) {
        Sleep(INFINITE); /* Windows ends the process when this returns, or after five seconds. */
    }
    return FALSE;
}

static LONG WINAPI exception_raised(EXCEPTION_POINTERS *exception) {
    const EXCEPTION_RECORD *record = exception->ExceptionRecord;
    struct sigaction action = {0};
    if (record->ExceptionCode == EXCEPTION_IN_PAGE_ERROR) {
        (void)sigaction(SIGBUS, NULL, &action);
    }
    if (action.sa_flags & SA_SIGINFO) {
        action.sa_sigaction(SIGBUS, &(siginfo_t){.si_addr = (void *)record->ExceptionInformation[1]}, NULL);
    }
    return EXCEPTION_CONTINUE_SEARCH;
}

static void __attribute__((constructor)) install_handlers(void) {
    (void)SetConsoleCtrlHandler(console_event_arrived, TRUE);
    (void)AddVectoredExceptionHandler(FALSE, exception_raised);
}

int sigemptyset(sigset_t *set) {
    *set = 0;
    return 0;
}

int sigfillset(sigset_t *set) {
    *set = ~(sigset_t)0;
    return 0;
}

int sigprocmask(int how, const sigset_t *set, sigset_t *ret_before) {
    (void)how, (void)set;
    if (ret_before) {
        *ret_before = 0;
    }
    return 0;
}
