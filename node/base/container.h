/* Converts a pointer to a member into a pointer to its struct. */
#ifndef SHOAL_CONTAINER_H
#define SHOAL_CONTAINER_H

#include <stddef.h>

#define CONTAINER(pointer, type, field) ((type *)(void *)((char *)(pointer)-offsetof(type, field)))

#endif
