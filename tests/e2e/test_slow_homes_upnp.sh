#!/bin/sh
# Three homes whose routers have only UPnP.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

build_home 1 upnp hairpin
build_home 2 upnp hairpin
build_home 3 upnp hairpin
survive_everything
