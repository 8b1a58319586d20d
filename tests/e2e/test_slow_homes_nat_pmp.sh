#!/bin/sh
# Three homes whose routers have only NAT-PMP.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

build_home 1 nat-pmp hairpin
build_home 2 nat-pmp hairpin
build_home 3 nat-pmp hairpin
survive_everything
