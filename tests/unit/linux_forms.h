/* For tests of features that the plain forms of node/system lack: holes, direct writes, and the kernel's reports. */
#ifndef SHOAL_TEST_LINUX_FORMS_H
#define SHOAL_TEST_LINUX_FORMS_H

#include "node/system/disk.h"
#include "tests/unit/test.h"

static inline void need_linux_forms(void) {
    if (!sys_has_holes()) {
        skip();
    }
}

#endif
