#!/bin/sh
# The tests of test_slow_web_pages.sh over HTTPS, on three nodes of which one dies.
FRONT=https LOSE_NODE=1 exec sh "$(dirname "$0")/test_slow_web_pages.sh"
