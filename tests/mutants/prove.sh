# shellcheck shell=bash disable=SC2154
# Sourced by tests/run. Each tests/mutants/*.patch takes one guard away; here it is shown that this is noticed.
#
# Above the patch stand its invariant, and who must notice:
#   # S2: observe lets a human force a failover
#   # test: PACKAGE TEST_NAME [CARGO-ARGUMENTS]     this very test must fail, and by that alone the mutant is caught
#   # simulated: S2 [STORIES [wide]]                and so many stories (3000) of the simulation must meet a violation of that
#                                                   invariant; wide: with what the world learnt later, as clocks that drift
#   # not simulated: REASON                         or why it can not: one of the two stands in every head
# All are tried one after the other in a copy of the tree, so that each compiles only what it changed: those of the core and the
# checker in one, the others beside them in another, since a change of the core has everything else built anew.

# Seeds from here on are played, so that a seed that the table names can be played again, with --narrow unless the head says wide:
# what the world learns later does not change what they draw.
first_seed=1

mutants() { # [PATTERN...]: default all
  local patch order table=$log/table
  export CARGO_INCREMENTAL=1
  title "mutants"
  [ $# -gt 0 ] || set -- ''
  mapfile -t order < <(for p in "$@"; do grep -H '^# test: ' tests/mutants/*"$p"*.patch; done 2>/dev/null | sort -u | package_by_package)
  [ ${#order[@]} -gt 0 ] || { note_failure "there is no mutant $*"; return; }
  for patch in "${order[@]}"; do
    grep -qE '^# (simulated: [A-Zp]|not simulated: .)' "$patch" || note_failure "mutant $(basename "$patch" .patch) does not say what the simulation must meet, nor why it can not"
  done
  ! grep -q '^failed: mutant' "$results" || return
  mkdir -p "$cache/mutants"; exec 8>"$cache/mutants/lock"; flock 8
  printf '%s\n' "${order[@]}" >"$log/order"; : >"$table"
  try_each core "$log/order" "$table" & try_each shell "$log/order" "$table" & wait
  [ "$(wc -l <"$table")" = ${#order[@]} ] || note_failure "mutants: $(wc -l <"$table") of ${#order[@]} were tried"
  title "mutants: the table"
  printf '%-50s %-14s %10s  %s\n' "mutant" "by its test" "seed" "violated in simulation, or why it is not simulated"; sort "$table"
}
try_each() { # core|shell ORDER TABLE: of the mutants in ORDER those of core and checker, or the others
  local patch lane order=() verdict seed invariant began table=$3
  local log=$log/$1; mkdir "$log"
  while read -r patch; do
    case $(sed -n 's/^# test: understudy-\([a-z]*\) .*/\1/p' "$patch") in core | checker) lane=core ;; *) lane=shell ;; esac
    [ "$lane" != "$1" ] || order+=("$patch")
  done <"$2"
  [ ${#order[@]} -gt 0 ] || return 0
  export CARGO_TARGET_DIR=$cache/mutants/$1-target
  tree=$cache/mutants/$1-tree; mkdir -p "$tree"
  fresh_copy "$tree" 8>&-
  # To optimise the core for each mutant and package takes longer than the few cases that are then played.
  local options=(--locked --config=profile.dev.package.understudy-{core,checker}.opt-level=0)
  # What never changes is built before the first mutant, whose time is limited. Package by package, as judge does it: together they
  # would get other features of their dependencies.
  sed -n 's/^# test: \([^ ]*\) [^ ]*/--package=\1/p' "${order[@]}" | sort -u |
    (cd "$tree" && xargs -L 1 cargo test "${options[@]}" --no-run) 8>&- >"$log/packages" 2>&1 || tail -3 "$log/packages"
  grep -q '^# simulated: ' "${order[@]}" && simulation build 8>&- >"$log/simulation" 2>&1
  for patch in "${order[@]}"; do
    began=$SECONDS seed=- invariant=-
    judge "$patch" 8>&-
    printf '%-50s %-14s %10s  %-40s %4s s\n' "$(basename "$patch" .patch)" "$verdict" "$seed" "$invariant" "$((SECONDS - began))" | tee -a "$table"
    restore "$patch"
  done
}
package_by_package() { # "FILE:# test: PACKAGE ..." -> FILE
  sed -E 's/^([^:]*):# test: understudy-([a-z]+) .*/\2 \1/; s/^core /1 &/; s/^checker /2 &/; s/^actions /3 &/; s/^agent /4 &/' |
    sort | sed 's/.* //'; }
fresh_copy() { # DIR: the tracked files as they are in the work tree; untouched ones keep their time, so are not rebuilt
  local f
  git ls-files | sort >"$log/tracked"
  while IFS= read -r f; do
    [ -f "$f" ] || continue
    cmp -s "$f" "$1/$f" || { mkdir -p "$1/$(dirname "$f")"; cp "$f" "$1/$f"; }
  done <"$log/tracked"
  (cd "$1" && find . -type f | sed 's#^\./##' | sort | comm -23 - "$log/tracked" | xargs -r -d '\n' rm -f)
}
# The work tree may have changed since the copy was made.
restore() { # PATCH
  GIT_CEILING_DIRECTORIES=$cache/mutants git -C "$tree" apply -C1 -R "$root/$1" 2>/dev/null || fresh_copy "$tree"; }
judge() { # PATCH -> verdict, seed, invariant
  local patch=$1 name out=$log/mutant package test where wanted stories how
  name=$(basename "$patch" .patch)
  read -r package test where < <(sed -n 's/^# test: //p' "$patch")
  read -r wanted stories how < <(sed -n 's/^# simulated: //p' "$patch")
  [ -n "${wanted:-}" ] || invariant="not simulated: $(sed -n 's/^# not simulated: //p' "$patch")"
  # The copy is no repository: git must not take one above it for it.
  if ! GIT_CEILING_DIRECTORIES=$cache/mutants git -C "$tree" apply -C1 "$root/$patch" 2>"$out"; then
    verdict="DOES NOT APPLY"; note_failure "mutant $name does not apply: $(head -1 "$out")"; return; fi
  # shellcheck disable=SC2086
  (cd "$tree" && timeout 900 cargo test "${options[@]}" -p "$package" $where -- --include-ignored --exact "$test") >"$out" 2>&1
  if grep -qaF "test $test ... FAILED" "$out"; then verdict=caught; note_success "mutant $name"
  elif grep -qaF "test $test ... ok" "$out"; then verdict=SURVIVED; note_failure "mutant $name survived $test"
  else verdict="NO VERDICT"; tail -15 "$out"; note_failure "mutant $name: $test did not run (does it compile? is it the whole name?)"; fi
  [ -z "${wanted:-}" ] || simulate_mutant "$name" "$wanted" "${stories:-3000}" "${how:-narrow}"
}
simulation() { # CARGO-ARGUMENTS...
  (cd "$tree" && timeout 900 cargo "$1" "${options[@]}" --package understudy-model --bin simulate "${@:2}"); }
# Plays stories in the mutant's world. Most mutants show in the first few, so the batches begin small.
simulate_mutant() { # NAME INVARIANT STORIES narrow|wide -> seed, invariant
  local name=$1 wanted=$2 stories=$3 out=$log/simulated first='' narrow=--narrow played=0 batch
  [ "$4" = narrow ] || narrow=''
  while [ -z "$first" ] && [ "$played" -lt "$stories" ]; do
    batch=$((played / 2 + 32))
    batch=$((batch < stories - played ? batch : stories - played))
    # shellcheck disable=SC2086
    simulation run -- --whole $narrow --seed $((first_seed + played)) --stories "$batch" >"$out" 2>&1
    grep -qa "stories now" "$out" || break
    first=$(grep -aE "^seed [0-9]+: ([a-z]+ )?$wanted\b" "$out" | head -1)
    played=$((played + batch))
  done
  if [ -n "$first" ]; then
    read -r _ seed invariant <<<"${first%%: *}: ${first#*: }"; seed=${seed%:}
    invariant=$(sed -E 's/^(checker [^:]*|world [^:]*: [^:]*|panic|[A-Z][0-9]+).*/\1/' <<<"$invariant")
    note_success "mutant $name, simulated"
  elif grep -qa "stories now" "$out"; then
    invariant="NOT MET"; grep -a '^seed [0-9]*: ' "$out"; note_failure "mutant $name: no violation of $wanted in $stories stories"
  else invariant="NO VERDICT"; tail -15 "$out"; note_failure "mutant $name: the simulation did not run"; fi
}
