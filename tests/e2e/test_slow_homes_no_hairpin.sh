#!/bin/sh
# Three homes whose machines cannot reach their own router's outer address. Each router has another protocol.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

build_home 1 upnp
build_home 2 nat-pmp
build_home 3 pcp
survive_everything
