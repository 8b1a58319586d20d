# For sed -E: masks the parts of an output that differ between runs. All other numbers must be equal.
# A page may show a swarm of several machines, although the test has only one.
/^note: nodes .* count as separate hosts, but run on one machine/,+1d
s/[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9:.]+Z?/TIME/g
s/(127\.0\.0\.1|localhost):[0-9]+/ADDRESS/g
s/10\.0\.0\.[0-9]:7440/ADDRESS/g
s/\b[0-9a-f]{8,}\b/ID/g
s/[0-9.]+ ([KMGT]i)?B of [0-9.]+ [KMGT]iB/USED of CAPACITY/g
s/^free +[0-9.]+ [KMGT]iB (.*) node [0-9]+/free SIZE \1 NODE/
s/^(access key|secret key|created by) .*/\1 VALUE/
# The automatic retention depends on the free space of the disk.
s/(readable|automatic: old versions) for [0-9dhms]+/\1 for DURATION/
s/ for [0-9]+ (ms|s|min)\b/ for DURATION/g
s#(/home/[a-z]+|/[^ ]*/shoal-e2e\.[^/ ]+/home)\b#HOME#g
s/[[:blank:]]+/ /g
s/^ //
s/ $//
