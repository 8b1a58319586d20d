#!/bin/sh
# Three different homes, and one fault of each kind. The tests test_slow_homes_*.sh have each fault in each home.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

build_home 1 upnp
build_home 2 nat-pmp hairpin
build_home 3 nat-pmp pcp upnp carrier
form_swarm
renumber_home 2
reboot_home_router 1
lose_home 2
