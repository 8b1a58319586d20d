/*
 * A histogram in fixed memory, whose quantiles are accurate to 1 %. As in HdrHistogram, the range between two
 * consecutive powers of two is divided into buckets of equal width.
 */
#ifndef SHOAL_HISTOGRAM_H
#define SHOAL_HISTOGRAM_H

#include <stdint.h>

#define HISTOGRAM_BITS 7 /* 2^7 buckets per power of two, so each spans at most 1/128 of its values */
#define HISTOGRAM_BUCKETS ((64 - HISTOGRAM_BITS + 1) << HISTOGRAM_BITS)

struct histogram {
    uint64_t counts[HISTOGRAM_BUCKETS];
    uint64_t total, max;
};

void histogram_clear(struct histogram *h);
void histogram_add(struct histogram *h, uint64_t value);
/*
 * Returns the quantile per_mille/1000, rounded up to the end of its bucket and capped at the largest recorded value.
 * Returns 0 for an empty histogram.
 */
uint64_t histogram_quantile(const struct histogram *h, unsigned per_mille);

#endif
