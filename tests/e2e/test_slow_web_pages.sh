#!/bin/sh
# The pages of the dashboard in headless Chromium, against a real swarm. The tests are in tests/web.
for program in node npm "${CHROMIUM:-chromium}"; do
    command -v "$program" >/dev/null 2>&1 || {
        echo "skip: $program is not installed"
        exit 77
    }
done
exec sh "$(dirname "$0")/../web/run.sh" "${SHOAL:?the program to test}" test_pages.js
