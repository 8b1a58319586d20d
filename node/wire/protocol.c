/* The name and the first protocol version of each feature. */
#include "node/wire/protocol.h"

#include "crypto/check.h"

static const struct {
    uint32_t version;
    const char *name;
} features[FEATURE_COUNT] = {
#define FEATURE_ROW(id, first, text) [FEATURE_##id] = {.version = (first), .name = (text)},
    FEATURES(FEATURE_ROW)
#undef FEATURE_ROW
};

uint32_t feature_version(enum feature feature) {
    CHECK(feature < FEATURE_COUNT);
    CHECK(features[feature].version > PROTOCOL_BASE && features[feature].version <= PROTOCOL_NEWEST);
    return features[feature].version;
}

const char *feature_name(enum feature feature) {
    CHECK(feature < FEATURE_COUNT);
    return features[feature].name;
}
