/* Threads, timed waits, and semaphores. */
#ifndef SHOAL_SYSTEM_THREADS_H
#define SHOAL_SYSTEM_THREADS_H

#include <pthread.h>
#include <stdbool.h>

/* Starts a thread that receives no signals. */
bool sys_thread_start(pthread_t *ret_thread, void *(*run)(void *arg), void *arg);
/* Names the calling thread for ps(1) and debuggers, where the system allows it. */
void sys_thread_set_name(const char *name);

void sys_cond_init(pthread_cond_t *cond);
/* Waits on a condition of sys_cond_init(). A change of the wall clock does not prolong the wait. */
void sys_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *mutex, int timeout_ms);

/* macOS has no sem_init(3). */
struct sys_semaphore {
    pthread_mutex_t mutex;
    pthread_cond_t posted;
    unsigned count;
};

void sys_semaphore_init(struct sys_semaphore *s, unsigned count);
void sys_semaphore_wait(struct sys_semaphore *s);
void sys_semaphore_post(struct sys_semaphore *s);
void sys_semaphore_release(struct sys_semaphore *s);

#endif
