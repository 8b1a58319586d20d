#!/bin/sh
# Builds shoal, starts three nodes, an S3 gateway and the dashboard on this machine, and shows that files outlive a node:
#
#   sh cli/quickstart.sh         build, start, try; leaves the swarm running
#   sh cli/quickstart.sh stop    stops the swarm; what it stores stays
#
# It installs missing packages with apt, and names them on other systems. May be run again at any time: it stops
# what it started before, and goes on with the same data. SHOAL_QUICKSTART says where that is kept (default:
# build/quickstart), SHOAL_BUILD where it is built (default: build/release).
set -eu

here=$(cd "$(dirname "$0")/.." && pwd)
build=${SHOAL_BUILD:-$here/build/release}
shoal="$build/shoal"
dir=${SHOAL_QUICKSTART:-$here/build/quickstart}
# The path of a Unix socket has at most 107 bytes, and each node has one in its directory.
if [ ${#dir} -gt 90 ]; then
	dir=${TMPDIR:-/tmp}/shoal-quickstart
fi
stop="sh $here/cli/quickstart.sh stop"
. "$here/cli/dependencies.sh"

say() {
	printf '%s\n' "$*"
}

fail() {
	printf 'quickstart: %s\n' "$*" >&2
	exit 1
}

build_shoal() {
	say "Building shoal in $build"
	[ -f "$build/CMakeCache.txt" ] || set -- --preset release
	cmake -S "$here" -B "$build" "$@" -U 'SHOAL_WITH_*' -DSHOAL_PARTS=ON >/dev/null || fail "cannot configure the build"
	cmake --build "$build" --target shoal >"$build/quickstart-build.log" 2>&1 || {
		tail -n 40 "$build/quickstart-build.log" >&2
		fail "the build failed; the full log is in $build/quickstart-build.log"
	}
}

# Prints the process of node $1, or of the gateway "s3" or "web", if it runs. It then holds the lock in its directory,
# which contains its number. Do not use this on one that is starting, which could fail to take the lock meanwhile.
node_pid() {
	lock=$dir/$1/lock
	if [ ! -f "$lock" ]; then
		return 1
	fi
	held=0
	flock -n "$lock" true || held=$?
	# 1 is a lock that another process holds; anything above is flock's own trouble.
	if [ "$held" -ne 1 ]; then
		return 1
	fi
	pid=$(cat "$lock")
	case $pid in
	'' | *[!0-9]*) return 1 ;;
	esac
	say "$pid"
}

# Waits up to $1 seconds for a command to succeed.
wait_for() {
	tries=$(($1 * 5))
	shift
	while ! "$@"; do
		tries=$((tries - 1))
		if [ "$tries" -le 0 ]; then
			return 1
		fi
		sleep 0.2
	done
}

node_gone() {
	! node_pid "$1" >/dev/null
}

stop_gateway() { # COMMAND DESCRIPTION
	if pid=$(node_pid "$1"); then
		say "Stopping $2 (process $pid)"
		kill "$pid" 2>/dev/null || true
		wait_for 40 node_gone "$1" || fail "$2 (process $pid) did not stop"
	fi
}

stop_nodes() {
	stop_gateway web "the dashboard"
	stop_gateway s3 "the S3 gateway"
	for n in 1 2 3; do
		if pid=$(node_pid "$n"); then
			say "Stopping node $n (process $pid)"
			kill "$pid" 2>/dev/null || true
		fi
	done
	for n in 1 2 3; do
		if ! wait_for 10 node_gone "$n" && pid=$(node_pid "$n"); then
			kill -9 "$pid" 2>/dev/null || true
			wait_for 5 node_gone "$n" || fail "node $n (process $pid) did not stop"
		fi
		rm -f "$dir/$n.pid"
	done
}

port_is_free() {
	! cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep -q ":$(printf %04X "$1") "
}

# Three ports in a row, chosen once: the nodes know each other by them.
choose_ports() {
	if [ -f "$dir/port" ]; then
		port=$(cat "$dir/port")
		return 0
	fi
	for port in 7441 17441 27441 27541 27641; do
		if port_is_free "$port" && port_is_free $((port + 1)) && port_is_free $((port + 2)); then
			say "$port" >"$dir/port"
			return 0
		fi
	done
	fail "no three consecutive ports are free; write the first of three free ports to $dir/port"
}

# Starts node $1, with a ticket when one is given. The ticket goes in by standard input: others cannot see it there.
start_node() {
	n=$1
	ticket=${2:-}
	: >"$dir/$n.log"
	set -- node -d "$dir/$n" --listen "127.0.0.1:$((port + n - 1))"
	if [ -n "$ticket" ]; then
		set -- "$@" --join -
	fi
	say "$ticket" | setsid "$shoal" "$@" >>"$dir/$n.log" 2>&1 &
	say $! >"$dir/$n.pid"
}

# A node that ends before it is ready is seen as soon as this shell, whose child it is, has collected it.
node_ready_or_dead() {
	grep -q '^ready:' "$dir/$1.log" || ! kill -0 "$(cat "$dir/$1.pid")" 2>/dev/null
}

expect_ready() {
	if ! wait_for 30 node_ready_or_dead "$1" || ! grep -q '^ready:' "$dir/$1.log"; then
		tail -n 5 "$dir/$1.log" >&2
		say "quickstart: the other nodes are still running; to stop them: $stop" >&2
		fail "node $1 did not start; its log is $dir/$1.log"
	fi
	: >"$dir/$1.joined"
	say "  $(sed -n 's/^ready: //p' "$dir/$1.log" | head -n 1)"
}

# Once: a directory that lost its node is not founded in again, because the others still have what it stored.
found_swarm() {
	if [ ! -f "$dir/1.joined" ] && [ ! -f "$dir/1/identity" ]; then
		say "Founding a swarm in $dir/1"
		"$shoal" init -d "$dir/1" >"$dir/init.log" 2>&1 || {
			cat "$dir/init.log" >&2
			fail "cannot found a swarm in $dir/1"
		}
	fi
}

# Whoever was drained or removed is not let in again, but may join as another node.
expect_ready_or_left() {
	if wait_for 30 node_ready_or_dead "$1" && grep -q 'no longer a member' "$dir/$1.log"; then
		say "  node $1 has left the swarm and will join as a new node"
		rm -rf "${dir:?}/$1" "$dir/$1.joined"
	else
		expect_ready "$1"
		member=$1
	fi
}

# Nodes that belong to the swarm already come back together, because one alone may lack a majority; the others join.
start_swarm() {
	say "Starting three nodes in $dir"
	for n in 1 2 3; do
		if [ "$n" -eq 1 ] || [ -f "$dir/$n.joined" ]; then
			start_node "$n"
		fi
	done
	for n in 1 2 3; do
		if [ "$n" -eq 1 ] || [ -f "$dir/$n.joined" ]; then
			expect_ready_or_left "$n"
		fi
	done
	for n in 1 2 3; do
		if [ ! -f "$dir/$n.joined" ]; then
			ticket=$("$shoal" invite -d "$dir/$member" --expires 10m) ||
				fail "node $member did not issue a ticket; its log is $dir/$member.log"
			start_node "$n" "$ticket"
			expect_ready "$n"
		fi
	done
}

# Every arc has all its replicas, for which it takes three members.
swarm_healthy() {
	"$shoal" status -d "$dir/2" >/dev/null 2>&1
}

expect_healthy() {
	wait_for 120 swarm_healthy || fail "the swarm did not become healthy; see: $shoal status -d $dir/2"
}

try_swarm() {
	say "Waiting until all three nodes hold a replica"
	expect_healthy
	size=$(wc -c <"$shoal")
	say "Storing a file of $size bytes (the shoal program itself) through node 1"
	"$shoal" put -d "$dir/1" "$shoal" quickstart/shoal
	pid=$(node_pid 1) || fail "node 1 has exited; its log is $dir/1.log"
	say "Killing node 1 (process $pid) with SIGKILL"
	kill -9 "$pid"
	wait "$pid" 2>/dev/null || true # some shells would report its end on their own
	wait_for 5 node_gone 1 || fail "node 1 did not exit after SIGKILL"
	say "Fetching the file from node 2"
	"$shoal" get -d "$dir/2" quickstart/shoal "$dir/fetched"
	cmp "$shoal" "$dir/fetched" || fail "the downloaded file differs from the original"
	rm -f "$dir/fetched"
	say "  it is the same, byte for byte"
	say "Starting node 1 again"
	start_node 1
	expect_ready 1
	expect_healthy
	say "  it has caught up"
}

key_field() {
	sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p" "$dir/s3/key.json"
}

# A gateway inherits a lock, so that node_pid finds it as it finds a node. Port 0 selects any free port. Sets $url.
start_gateway() { # COMMAND DESCRIPTION PORT
	mkdir -p "$dir/$1"
	gateway_port=$3
	port_is_free "$gateway_port" || gateway_port=0
	: >"$dir/$1.log"
	setsid flock --no-fork "$dir/$1/lock" "$shoal" "$1" -d "$dir/2" --listen "127.0.0.1:$gateway_port" \
		</dev/null >>"$dir/$1.log" 2>&1 &
	say $! | tee "$dir/$1.pid" >"$dir/$1/lock"
	wait_for 30 node_ready_or_dead "$1" || true
	url=$(sed -n 's/^ready:.* //p' "$dir/$1.log")
	[ -n "$url" ] || fail "$2 did not start; its log is $dir/$1.log; to stop the nodes: $stop"
}

start_s3() {
	say "Starting an S3 gateway on node 2"
	mkdir -p "$dir/s3"
	if ! "$shoal" key -d "$dir/2" show quickstart --secret --json >"$dir/s3/key.json" 2>/dev/null; then
		"$shoal" key -d "$dir/2" new quickstart --create-buckets --json >"$dir/s3/key.json"
		"$shoal" key -d "$dir/2" allow quickstart '*' >/dev/null
	fi
	start_gateway s3 "the S3 gateway" 3900
	endpoint=$url
}

start_dashboard() {
	say "Starting the dashboard on node 2"
	start_gateway web "the dashboard" 3901
	dashboard=$url
	login_link=$("$shoal" web login -d "$dir/2" --url "$dashboard")
}

print_hints() {
	cat <<END

The swarm is running. Try:

  $shoal status -d $dir/1
  $shoal put -d $dir/1 $here/README.md
  $shoal ls -d $dir/2 -l
  $shoal get -d $dir/3 README.md copy-of-README.md

Or use any S3 client, such as the AWS CLI:

  AWS_ACCESS_KEY_ID=$(key_field access_key) AWS_SECRET_ACCESS_KEY=$(key_field secret_key) \\
    aws --endpoint-url $endpoint --region us-east-1 s3 ls s3://quickstart

Open the dashboard within 10 minutes:

  $login_link

The link works once. For another one: $shoal web login -d $dir/2 --url $dashboard

Stop it:

  $stop

More: $shoal help, or man $build/reference/shoal.1
END
}

case ${1:-} in
'') ;;
stop)
	stop_nodes
	say "The nodes are stopped; their data stays in $dir"
	exit 0
	;;
-h | --help)
	say "usage: sh cli/quickstart.sh [stop]"
	exit 0
	;;
*)
	printf 'usage: sh cli/quickstart.sh [stop]\n' >&2
	exit 2
	;;
esac

install_packages $build_packages
need_programs $build_programs flock setsid cmp
build_shoal
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)
if [ "$dir" != "$here/build/quickstart" ]; then
	stop="SHOAL_QUICKSTART=$dir $stop"
fi
chmod 700 "$dir"
stop_nodes
choose_ports
found_swarm
start_swarm
try_swarm
start_s3
start_dashboard
print_hints
