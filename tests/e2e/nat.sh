# Machines in network namespaces, some of them behind NAT routers. tests/bench/relay.sh uses this file too.
#
#   public machine N (10.78.0.N) ──┐
#                                  ├── bridge
#   router N (10.78.0.N) ──────────┘
#      └── machines of home N (192.168.1.x, the same network in every home)
#
# A router masquerades outgoing connections and drops incoming ones. Machine N is the namespace "$net-N".
# shellcheck shell=dash
net=shoal-$$
namespaces=

add_namespace() { # NAME
    ip netns add "$net-$1" && namespaces="$namespaces $net-$1" && ip -n "$net-$1" link set lo up
}

remove_namespaces() {
    local name
    for name in $namespaces; do
        ip netns del "$name"
    done
    namespaces=
}

add_bridge() { # NAMESPACE
    ip -n "$net-$1" link add bridge0 type bridge && ip -n "$net-$1" link set bridge0 up
}

attach() { # NAME BRIDGE_NAMESPACE ADDRESS
    add_namespace "$1" &&
        ip -n "$net-$2" link add "to-$1" type veth peer name eth0 netns "$net-$1" &&
        ip -n "$net-$2" link set "to-$1" master bridge0 up &&
        ip -n "$net-$1" addr add "$3/24" dev eth0 &&
        ip -n "$net-$1" link set eth0 up
}

# Fails without root, network namespaces or NAT support in the kernel.
add_internet() {
    add_namespace hub && add_bridge hub &&
        ip netns exec "$net-hub" nft 'add table ip probe; add chain ip probe post { type nat hook postrouting priority 100; }
            add rule ip probe post masquerade; delete table ip probe'
}

add_public() { # N
    attach "$1" hub "10.78.0.$1"
}

add_to_home() { # N HOME ADDRESS
    attach "$1" "r$2" "$3" && ip -n "$net-$1" route add default via 192.168.1.1
}

add_home() { # N: a router, and machine N behind it
    attach "r$1" hub "10.78.0.$1" && add_bridge "r$1" &&
        ip -n "$net-r$1" addr add 192.168.1.1/24 dev bridge0 &&
        ip netns exec "$net-r$1" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward' &&
        ip netns exec "$net-r$1" nft -f - <<'RULES' && add_to_home "$1" "$1" 192.168.1.2
table ip router {
    chain forward {
        type filter hook forward priority 0
        iifname "eth0" ct state != { established, related } drop
    }
    chain postrouting {
        type nat hook postrouting priority 100
        oifname "eth0" masquerade random
    }
}
RULES
}
