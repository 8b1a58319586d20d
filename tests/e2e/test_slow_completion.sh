#!/bin/sh
# Completion of operands in bash, zsh and fish, and listings on a terminal. NAMES is the size of the large folder.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

for tool in zsh fish python3 script curl; do
    command -v "$tool" >/dev/null || skip "$tool is not installed"
done
reference=$(cd "$(dirname "$SHOAL")/reference" && pwd) || fail "the build has no reference directory"
names=${NAMES:-$((100000 / patience))}
found 1 --replicas 1 --arcs 4 --name alpha
found 2 --replicas 1 --arcs 4
cd "$work" || exit 1
mkdir -p bin cwd functions odd many fish/generated_completions
cp "$reference/shoal.zsh" functions/_shoal
cat >bin/shoal <<'END'
#!/bin/sh
[ "$1" != __complete ] || exec "$SHOAL" "$@"
printf '%s\0' "$@" >../typed.new && mv ../typed.new ../typed
END
chmod +x bin/shoal

# shellcheck disable=SC2016 # the names must stay text
for name in 'a b  c' "b'it's'" 'c"quoted"' 'd$(touch ran)' 'e`touch ran`' 'f;touch ran&' 'g*?[x]{a,b}' 'h\x!!#' \
    'i:j=k@l~' 'jé日本' "$(printf 'k\ntouch ran\t\033]0;title\007')"; do
    : >"odd/$name"
done
: >cwd/local
(cd many && seq -f 'f%05g.txt' 0 $((names - 1)) | xargs touch && echo largest >f00777.txt)
for folder in odd many; do
    expect 0 "store $folder" shoal 1 put -r $folder $folder/
done
for name in docs/report 'docs/my dir/notes' plain raw/zplain; do
    put 1 cwd/local "$name" || fail "put $name"
done
shoal 1 kv put app/settings colour blue || fail "no space"
shoal 1 queue push thumbnails 1 || fail "no queue"
put 2 cwd/local second/file || fail "put into the second swarm"

# Unlike the commands, a gateway stores control characters as they are.
"$SHOAL" web -d 1 --listen 127.0.0.1:0 >web.out 2>web.log &
pids="$pids $!"
wait_for 30 "the dashboard" grep -qs '^ready:' web.out
for name in 'a%0Araw/b' 'b%09c' 'c%1B%5D0%3Btitle%07'; do
    expect 0 "store $name" curl -fsS --noproxy '*' -H "Authorization: Bearer $(shoal 1 web token)" -T cwd/local \
        "$(grep -o 'http://[0-9.:]*' web.out)/api/content?name=raw/$name"
done

cd cwd || exit 1
for shell in ${SHELLS:-bash zsh fish}; do
    expect 0 "$shell completes operands" env HOME="$work" XDG_CONFIG_HOME="$work" XDG_DATA_HOME="$work" \
        SHOAL_DATA="$work/1" PATH="$work/bin:$PATH" TERM=xterm LC_ALL=C.UTF-8 \
        python3 "$e2e/shell_terminal.py" "$shell" "$reference" "$(pid_of 1)"
done

# A slow command draws a progress line, and erases it.
on_terminal() { # ARGUMENTS
    SHOAL_DATA=$work/1 SHELL=/bin/sh script -qec "'$SHOAL' $1" /dev/null </dev/null | sed 's/.*\r\x1b\[K//' | tr -d '\r'
}

for line in 'ls -lt raw/ odd/' 'check ../odd docs/' 'rm -rn --max-size 0 raw/'; do
    on_terminal "$line" >../screen
    grep -q title ../screen || fail "$line omits a name"
    ! grep -q '[[:cntrl:]]' ../screen || fail "$line prints a control character"
done
on_terminal 'ls -S many/' >../screen
[ "$(head -n 1 ../screen) $(wc -l <../screen)" = "many/f00777.txt $names" ] || fail "ls -S of the large folder"
on_terminal 'check ../many many' | grep -q "^$names equal, 0 missing" || fail "check of the large folder"
on_terminal "rm -r --only 'f0077*' --max-size 0 many" | grep -qx '9 removed' || fail "rm in the large folder"
ok "a folder of $names names"
