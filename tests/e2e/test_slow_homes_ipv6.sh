#!/bin/sh
# Three homes whose machines also have public IPv6 addresses, behind the firewalls of their routers.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

build_home 1 nat-pmp pcp upnp ipv6
build_home 2 nat-pmp pcp upnp ipv6
build_home 3 nat-pmp pcp upnp ipv6
survive_everything
