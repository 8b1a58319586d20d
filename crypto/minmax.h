/* The smaller and the larger of two numbers. An argument may be evaluated twice, so it must have no side effects. */
#ifndef SHOAL_MINMAX_H
#define SHOAL_MINMAX_H

/* Some libraries include <sys/param.h>, which has the same definitions. */
#ifndef MIN
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#endif

#endif
