# Homes in network namespaces, with Debian's miniupnpd on their routers. Read this file after lib.sh.
#
#   hub ──┬── router N (11.78.0.N1) ── machine N (192.168.1.2), and others of that home
#         └── carrier N (11.78.0.N1) ── router N (100.64.0.2) ── machine N
#
# miniupnpd refuses the networks that are reserved for documentation, so these addresses are public ones. The namespaces
# have no link to the outside. Run a node with --advertise router only inside them, or it would use the real router.
#
# A home has some of these features:
#
#   nat-pmp, pcp, upnp   the protocols to which its router responds
#   hairpin              its machines reach port 7440 of machine N at the router's outer address
#   carrier              the router is behind a carrier's NAT
#   ipv6                 machine N also has 2001:db8:N::2, behind the router's firewall
# shellcheck shell=dash
# shellcheck disable=SC2154 # lib.sh sets $e2e, $work and $status
# shellcheck disable=SC2015 # 'fail' is meant to run if any of the commands before it fails
# shellcheck source=tests/e2e/nat.sh
. "$e2e/nat.sh"

at_end() {
    remove_namespaces
}

add_internet 2>/dev/null || skip 'NAT between network namespaces needs root and nftables'
command -v conntrack >/dev/null || skip 'conntrack is not installed'
unpack_program miniupnpd-nftables /usr/sbin/miniupnpd || skip 'miniupnpd is not installed'

inside() { # NAMESPACE COMMAND...
    local name=$1
    shift
    ip netns exec "$net-$name" "$@"
}

has() { # N FEATURE
    grep -qw -- "$2" "$work/home$1.features"
}

outer_host() { # N
    cat "$work/home$1.host"
}

# --- routers ----------------------------------------------------------------------------------------------------------

# The counter has the packets that the home's machines send to the router itself, or to all routers.
load_rules() { # N
    inside "r$1" nft -f - <<'RULES' || return 1
flush ruleset
table inet router {
    counter requests {}
    chain by_hand {}
    chain mapped {}
    chain mapped_in {}
    chain mapped_out {}
    chain arrival {
        type filter hook prerouting priority -300
        iifname "eth0" meta nfproto ipv4 fib daddr type != local drop comment "Neighbours still know an old address."
        iifname "bridge0" ip daddr { 192.168.1.1, 239.255.255.250 } counter name requests
        iifname "bridge0" meta nfproto ipv6 udp dport { 1900, 5351 } counter name requests
    }
    chain input {
        type filter hook input priority 0
        iifname "eth0" meta l4proto tcp drop
    }
    chain forward {
        type filter hook forward priority 0
        iifname "eth0" ct state { established, related } accept
        iifname "eth0" jump mapped
        iifname "eth0" ct status dnat accept
        iifname "eth0" drop
    }
    chain prerouting {
        type nat hook prerouting priority -100
        jump by_hand
        jump mapped_in
    }
    chain postrouting {
        type nat hook postrouting priority 100
        oifname "eth0" meta nfproto ipv4 masquerade random
    }
}
RULES
    # The first byte of a datagram is the version: 0 for NAT-PMP, and 2 for PCP.
    has "$1" nat-pmp || add_rule "$1" input 'udp dport 5351 @th,64,8 0 drop'
    has "$1" pcp || add_rule "$1" input 'udp dport 5351 @th,64,8 2 drop'
    has "$1" hairpin || return 0
    add_rule "$1" prerouting 'iifname "bridge0" ip daddr != 192.168.1.1 fib daddr type local tcp dport 7440 dnat ip to 192.168.1.2'
    add_rule "$1" postrouting 'oifname "bridge0" ip saddr 192.168.1.0/24 ct status dnat masquerade'
}

add_rule() { # N CHAIN RULE
    inside "r$1" nft "add rule inet router $2 $3" || fail "router $1 refuses the rule $3"
}

router_listens() { # N
    inside "r$1" ss -Hlun 'sport = 5351' | grep -q .
}

start_router() { # N
    local upnp=no
    load_rules "$1" || fail "router $1 has no rules"
    has "$1" nat-pmp || has "$1" pcp || has "$1" upnp || return 0
    ! has "$1" upnp || upnp=yes
    cat >"$work/router$1.conf" <<END
ext_ifname=eth0
listening_ip=bridge0
ipv6_disable=yes
enable_natpmp=yes
enable_upnp=$upnp
secure_mode=yes
uuid=00000000-0000-4000-8000-000000000000
upnp_table_name=router
upnp_nat_table_name=router
upnp_forward_chain=mapped
upnp_nat_chain=mapped_in
upnp_nat_postrouting_chain=mapped_out
END
    ip netns exec "$net-r$1" miniupnpd -d -f "$work/router$1.conf" -P "$work/router$1.lock" >>"$work/router$1.trace" 2>&1 &
    echo $! >"$work/router$1.daemon"
    pids="$pids $!"
    wait_for 20 "router $1 listens" router_listens "$1"
}

# The router forgets its mappings and its connections, and warns no machine.
stop_router() { # N
    local pid
    if pid=$(cat "$work/router$1.daemon" 2>/dev/null); then
        signal KILL "$pid"
        wait "$pid" 2>/dev/null
        rm -f "$work/router$1.lock"
    fi
    load_rules "$1" && inside "r$1" conntrack -F 2>/dev/null || fail "router $1 does not forget"
}

restart_router() { # N
    stop_router "$1"
    start_router "$1"
}

# The provider gives the home the next address, which ends all its connections.
change_address() { # N
    local old new edge="r$1"
    old=$(outer_host "$1")
    new=${old%.*}.$((${old##*.} + 1))
    ! has "$1" carrier || edge=c$1
    ip -n "$net-$edge" addr del "$old/24" dev eth0 && ip -n "$net-$edge" addr add "$new/24" dev eth0 &&
        inside "$edge" conntrack -F 2>/dev/null || fail "home $1 gets no new address"
    echo "$new" >"$work/home$1.host"
}

forward_port() { # N: as its owner would, in the router's settings
    add_rule "$1" by_hand 'iifname "eth0" tcp dport 7440 dnat ip to 192.168.1.2'
}

close_port() { # N: open connections stay
    inside "r$1" nft flush chain inet router by_hand || fail "router $1 keeps its forward"
}

open_ipv6_port() { # N
    add_rule "$1" mapped "ip6 daddr 2001:db8:$1::2 tcp dport 7440 accept"
}

mappings() { # N: a line "OUTER_PORT HOST:PORT" for each
    inside "r$1" nft -j list chain inet router mapped_in | jq -r '.nftables[].rule.expr // empty |
        "\(.[].match | select(.left.payload.field? == "dport") | .right) \(.[].dnat // empty | "\(.addr):\(.port)")"' | sort
}

maps() { # N LINES
    [ "$(mappings "$1")" = "$2" ]
}

requests_to_router() { # N
    inside "r$1" nft -j list counter inet router requests | jq '.nftables[].counter.packets // empty'
}

# --- homes ------------------------------------------------------------------------------------------------------------

add_lan() { # NAMESPACE ADDRESS
    add_bridge "$1" && ip -n "$net-$1" addr add "$2/24" dev bridge0 &&
        inside "$1" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
}

add_carrier() { # N: and the home's router behind it
    attach "c$1" hub "$(outer_host "$1")" && add_lan "c$1" 100.64.0.1 &&
        attach "r$1" "c$1" 100.64.0.2 && ip -n "$net-r$1" route add default via 100.64.0.1 &&
        inside "c$1" nft -f - <<'RULES'
table ip carrier {
    chain input {
        type filter hook input priority 0
        iifname "eth0" drop
    }
    chain postrouting {
        type nat hook postrouting priority 100
        oifname "eth0" masquerade random
    }
}
RULES
}

add_ipv6() { # N
    local other
    inside "r$1" sh -c 'echo 1 >/proc/sys/net/ipv6/conf/all/forwarding' &&
        ip -n "$net-r$1" addr add "2001:db8::$1/64" dev eth0 nodad &&
        ip -n "$net-r$1" addr add "2001:db8:$1::1/64" dev bridge0 nodad &&
        ip -n "$net-$1" addr add "2001:db8:$1::2/64" dev eth0 nodad &&
        ip -n "$net-$1" route add default via "2001:db8:$1::1" || return 1
    for other in 1 2 3; do
        [ "$other" = "$1" ] || ip -n "$net-r$1" route add "2001:db8:$other::/64" via "2001:db8::$other" || return 1
    done
}

build_home() { # N [FEATURE...]
    local n=$1
    shift
    echo "$*" >"$work/home$n.features"
    echo "11.78.0.${n}1" >"$work/home$n.host"
    if has "$n" carrier; then
        add_carrier "$n"
    else
        attach "r$n" hub "$(outer_host "$n")"
    fi && add_lan "r$n" 192.168.1.1 && add_to_home "$n" "$n" 192.168.1.2 || fail "home $n has no network"
    ! has "$n" ipv6 || add_ipv6 "$n" || fail "home $n has no IPv6"
    start_router "$n"
}

# The home is cut off, as in a power cut.
disconnect_home() { # N
    inside "r$1" nft 'add table inet off; add chain inet off forward { type filter hook forward priority -10; policy drop; }'
}

reconnect_home() { # N
    inside "r$1" nft delete table inet off
}

# --- nodes ------------------------------------------------------------------------------------------------------------

# Node N runs on machine N. A further node of that machine has a name such as Nb.
launch() { # N [ARGUMENT...]
    local node="$1"
    shift
    : >"$work/$node.out"
    ip netns exec "$net-${node%[a-z]}" "$SHOAL" node -d "$work/$node" --host "box$node" --name "box$node" "$@" \
        </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

logs() { # N TEXT
    wait_for 120 "node $1 logs '$2'" grep -qF -- "$2" "$work/$1.log"
}

# The laptop of home N is a remote client on that home's LAN.
laptop() { # N ARGUMENT...
    local n=$1
    shift
    inside "l$n" env HOME="$work/laptop$n" XDG_CONFIG_HOME="$work/laptop$n" "$SHOAL" "$@"
}

add_laptop() { # N
    mkdir "$work/laptop$1"
    add_to_home "l$1" "$1" 192.168.1.9 || fail "no network"
    laptop "$1" login "$(shoal "$1" invite --client)" >/dev/null || fail "the laptop of home $1 cannot log in"
}
