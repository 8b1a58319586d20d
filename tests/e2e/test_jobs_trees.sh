#!/bin/sh
# The programs in a job's input directory run, and the links in its output directory outlast the attempt.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1"
cd "$work" || exit 1
exec </dev/null

found 1 --arcs 4
start_agent ant

mkdir tools
printf '#!/bin/sh\ntools/helper && tools/plain.sh && tools/binary && stat -c %%a tools/data\n' >tools/build.sh
printf '#!/bin/sh\necho helper\n' >tools/helper
echo 'echo plain' | tee tools/plain.sh tools/command >tools/data
cp /bin/true tools/binary
chmod 644 tools/* && "$SHOAL" put -r tools tools/ >/dev/null || fail "cannot store the tools"
expect 0 "programs with the mode 644" "$SHOAL" run --in tools/ -- tools/build.sh
prints 'helper\nplain\n644\n'
expect 0 "a command without an interpreter line" "$SHOAL" run --in tools/ -- ./tools/command
prints 'plain\n'

mkdir -p src/old && touch src/old/file "$(printf 'src/a\tb')" && ln -s old src/alias &&
    "$SHOAL" put -r src project/src/ >/dev/null || fail "cannot store the sources"
for target in old/built new; do
    refused 1 'symbolic link into' "a link to $target, which the job has added to its input" \
        "$SHOAL" run --in project/src/ --out project/out/ -- \
        sh -c "cd project/src && mkdir new && touch old/built new/file && ln -s ../src/$target ../out/link"
done
expect 0 "links into an input directory" "$SHOAL" run --in project/src/ --out project/out/ -- \
    sh -c 'cd project/out && ln -s ../src ../src/* ../src/old/file . && ln -s ../src/alias/file indirect && ln -s .. bucket'

for target in '$PWD/out/file' '/$PWD/scratch' '$TMPDIR/file' ../scratch ../tools/data ../out/../scratch .. ../alias/file; do
    refused 1 'symbolic link into' "a link to $target" "$SHOAL" run --in tools/ --out out/ -- \
        sh -c "touch out/file scratch \$TMPDIR/file && ln -s out alias && ln -s $target out/link"
done
[ -z "$("$SHOAL" ls -r out/ 2>/dev/null)" ] || fail "a failed job has published files"

expect 0 "links that stay valid" "$SHOAL" run --in tools/data --out tools/a/ --out tools/b -- sh -ec '
    cd tools/a && mkdir deep && echo 1 >file && echo 2 >../b
    ln -s ../file deep/own && ln -s ../b output && ln -s ../data input && ln -s ../command stored
    cp "$HOME/tools/data" copy && ln -s . self && ln -s /etc system'
"$SHOAL" get -r tools/ back >/dev/null || fail "cannot get the outputs"
expect 0 "their targets" cat back/a/self/deep/own back/a/output back/a/input back/a/stored back/a/copy
prints '1\n2\necho plain\necho plain\necho plain\n'

stop_agents
