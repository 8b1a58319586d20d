#!/bin/sh
# The checks of test_rescue_lost_tree.sh, after release 0.7.0 has made the rescue and accepted some files.
old=${TOOLS:-$(dirname "$SHOAL")}/shoal-216dff9a
[ -x "$old" ] || sh "$(dirname "$0")/build_release.sh" 216dff9a "$old" || exit
SHOAL_BEFORE=$old exec sh "$(dirname "$0")/test_rescue_lost_tree.sh"
