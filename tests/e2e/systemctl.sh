#!/bin/sh
# Stands in for systemctl, as far as 'shoal setup' needs it, on a machine with its own /etc, /run and /usr/local.
unit=/run/units/${2:-}
wants=/etc/systemd/system/multi-user.target.wants
is_active() { [ -s "$unit.pid" ] && grep -qs '^State:.[^Z]' "/proc/$(cat "$unit.pid")/status"; }
case $1 in
is-active) is_active ;;
enable) touch "$wants/$3.service" && systemctl start "$3" ;;
--quiet) touch "$wants/$3.service" ;;
disable)
    shift 2
    for name; do rm -f "$wants/$name.service" && systemctl stop "$name"; done
    ;;
stop)
    ! is_active || kill "$(cat "$unit.pid")"
    while is_active; do sleep 0.05; done
    rm -f "$unit.pid"
    ;;
start)
    ! is_active || exit 0
    : >"$unit.out"
    setpriv --reuid shoal --regid shoal --init-groups /usr/local/bin/shoal node --service \
        --config "/etc/shoal/node$(echo "${2#shoal}" | tr @ -).conf" >>"$unit.out" 2>>"$unit.log" &
    echo $! >"$unit.pid"
    until grep -q '^ready:' "$unit.out"; do
        is_active || exit 1
        sleep 0.05
    done
    ;;
esac
