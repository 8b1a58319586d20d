/* Opens files, and retries while no file descriptor is available. */
#ifndef SHOAL_OPEN_RETRY_H
#define SHOAL_OPEN_RETRY_H

/*
 * Like open(2) with mode 0600, but retries EMFILE and ENFILE for up to OPEN_RETRY_MS, so that a shortage of descriptors
 * is not mistaken for a disk failure. It sleeps, so the loop thread must not call it once the node is serving.
 */
#define OPEN_RETRY_MS 20000
int open_retrying(const char *path, int flags);

#endif
