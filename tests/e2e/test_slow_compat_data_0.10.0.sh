#!/bin/sh
# The checks of test_slow_compat_data_0.6.0.sh, on the rescues, backups and state files that release 0.10.0 has stored.
FIXTURE_SET=0.10.0 exec sh "$(dirname "$0")/test_slow_compat_data_0.6.0.sh"
