# The tables of tests/bench/README.md, from the rows of tests/bench/results/outages.jsonl. $table says which.

def seconds: . / 100 | round / 10;
def median: (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
def cell(f): map(f | numbers) | sort | if length == 0 then "–" else "\(median | seconds) / \(.[-1] | seconds)" end;
def total(f): map(f) | add // 0;
def line: "| " + join(" | ") + " |";
def head: line, (map("---") | "|" + join("|") + "|");

def takeovers:
  map(select(.way == "takeover" and .approved)) as $all
  | ([["cut", "A cut off"], ["killed", "A killed"], ["frozen", "A frozen"], ["hung", "the OSD of A frozen"]]
     | map(select(.[0] | IN($all[].kind)))) as $columns
  | def row(name; f): [name, ($columns[] as [$kind] | $all | map(select(.kind == $kind)) | f | tostring)] | line;
  (["seconds, median / maximum", $columns[][1]] | head),
  row("runs"; length),
  row("Cargo profile"; map(.build // "debug") | unique | join(", ")),
  row("from the outage to the approval request, or to the offer of a forced failover"; cell(.requested)),
  row("from the outage until Nexus is ready at B"; cell(.ready)),
  row("from the approval until the route is switched and read back"; cell(.routed)),
  row("of that, the cluster publishes Nexus"; cell(.published)),
  row("**of that, the daemon's own steps**"; cell(.routed - .published)),
  (("recheck", "fence", "release") as $step | row("`\($step)`"; cell(.steps[$step]))),
  row("`verify`, without the publishing"; cell(.steps.verify - .published)),
  row("`route-0` and `route-check`"; cell(.steps["route-0"] + .steps["route-check"])),
  row("**from the approval to the first upload**"; cell(.first)),
  row("**from the outage to the first upload**"; cell(.approved + .first)),
  row("age of the oldest lost upload"; cell(.loss.oldest)),
  row("uploads older than the recovery point / of these not intact at B"; "\(total(.loss.old)) / \(total(.loss.beyond))");

def fences:
  map(.fences[]?) as $all
  | (["A takes writes again", "times", "seconds from its first answer to its last accepted upload, median / maximum", "uploads accepted / refused"] | head),
  ({ rebooted: "it reboots", thawed: "it thaws", reconnected: "its network is back", released: "somebody ends its read-only mode",
     recreated: "its resource is deleted and created again" } | to_entries[] | . as { key: $way, value: $words }
   | $all | map(select(.way == $way)) | [$words, "\(length)", cell(.writable), "\(total(.taken)) / \(total(.refused))"] | line);

def lags:
  (["A is killed", "seconds after the start of rbd-mirror", "most points at A / B", "way", "oldest lost upload, seconds", "possible loss named, seconds"] | head),
  (map(select(.kind == "lagging")) | sort_by(.killed.after)[]
   | [.killed.moment, (.killed.after | seconds), "\(.lag.most_at_a) / \(.lag.most_at_b)", (if .way == "takeover" then "clone" else "promotion" end),
      (.loss.oldest | seconds), (.loss.named | seconds)] | map(tostring) | line);

$ARGS.named.table as $table
| if $table == "outages" then (map(select(.approved).machine) | unique | join("; ")), "", takeovers elif $table == "fences" then fences else lags end
