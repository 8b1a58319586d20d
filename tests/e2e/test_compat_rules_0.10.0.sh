#!/bin/sh
# The checks of test_compat_rules_0.9.0.sh, on the rules and records that release 0.10.0 has stored.
FIXTURE_SET=0.10.0 exec sh "$(dirname "$0")/test_compat_rules_0.9.0.sh"
