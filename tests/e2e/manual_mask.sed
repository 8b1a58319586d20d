# For sed -E: masks the parts of an output that differ between runs. All other numbers must be equal.
s/[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9:.]+Z?/TIME/g
s/(127\.0\.0\.1|localhost):[0-9]+/ADDRESS/g
s/\b[0-9a-f]{8,}\b/ID/g
s/[0-9.]+ ([KMGT]i)?B of [0-9.]+ [KMGT]iB/USED of CAPACITY/g
s/^free +[0-9.]+ [KMGT]iB (.*) node [0-9]+/free SIZE \1 NODE/
s/ for [0-9]+ (ms|s|min)\b/ for DURATION/g
s#(/home/[a-z]+|/[^ ]*/shoal-e2e\.[^/ ]+/home)\b#HOME#g
s/[[:blank:]]+/ /g
s/^ //
s/ $//
