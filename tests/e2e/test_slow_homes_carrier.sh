#!/bin/sh
# Three homes, of which the third is behind a carrier's NAT.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

build_home 1 nat-pmp pcp upnp hairpin
build_home 2 nat-pmp pcp upnp hairpin
build_home 3 nat-pmp pcp upnp carrier
survive_everything
