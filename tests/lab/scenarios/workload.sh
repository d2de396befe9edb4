# workload.sh - a Nexus that Helm or plain manifests have installed, at sites without an operator, with the settings that `init` writes.
# With LAB_OLD_KERNEL it takes over by promotion, and ends after that.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

release=nexus-ddrs

workload() { # helm|deployment
  [[ $1 == @(helm|deployment) ]] || die "neither helm nor deployment: $1"
  "$here/parts.sh" get helm
  installed_by=$1 pair=$release-nxrm-ha values=${LAB_VALUES:-$here/machinery/workloads}
  claim=data-$pair-0
  [ "$1" = helm ] || controller=deployment/$pair
  LAB_TAKEOVER=clone up_sites
  scenario="workload $1"
  touch "$LAB/spent"
  noted without_operator
}

helm_at() { at "$1" "$HELM" --kubeconfig "$LAB/k8s/site-$1/admin.kubeconfig" -n "$namespace" "${@:2}"; } # SITE ARGUMENTS...
install_by_helm() {
  helm_at a install "$release" "$LAB/chart" -f "$values/values.yaml"
  kubectl_at a -n "$namespace" wait --for=create --timeout=120s "pvc/$claim"
}
install_by_deployment() { kubectl_at a -n "$namespace" apply -f "$here/machinery/workloads/deployment.yaml"; }
by_helm() { [ "$installed_by" = helm ]; }

without_operator() {
  add_files 100
  run_init --drill --url "http://$name:$port"
  grep -E '^(Nexus|release|object|takeover) ' "$LAB/run/init.log" >&2
  expect "init shows a Service" grep -E '^object +Service ' "$LAB/run/init.log"
  expect_not "init shows that of another application" grep -F 'Service other' "$LAB/run/init.log"
  if by_helm; then expect "the release is upgraded after init" helm_at a upgrade "$release" "$LAB/chart" --reuse-values; fi
  expect "the objects at b are listed" everything b
  before=$(everything b)
  start_daemon
  slowly 600 "the daemon has run the first drill by itself" ended_well
  soon 60 "it has left nothing at b" has_nothing_new b
  expect "preflight finds nothing broken" understudy_ preflight
  cp "$LAB/run/silent" "$LAB/run/preflight.log"
  [ -n "${LAB_VALUES:-}" ] || expect "it names the role that no failover creates" grep -E 'Role.*no failover creates it' "$LAB/run/preflight.log"
  if [ -n "${LAB_OLD_KERNEL:-}" ]; then by_promotion; else there_and_back_and_for_good; fi
  if by_helm; then
    expect "helm uninstall works at b" helm_at b uninstall "$release" --wait
    soon 60 "Nexus is gone at b" has_none b statefulsets,services,ingresses
  fi
  journal_verifies
}

by_promotion() {
  announce "a is killed"; send_signal KILL a
  slowly 400 "an approval is requested" seen .request
  is_unpublished
  expect "an operator approves" approve_as_shown
  expect "b is primary" primary_at b
  soon 20 "users download from b what they had uploaded to a" comes_from b first/1
  is_upgraded b 3
}

there_and_back_and_for_good() {
  local before_return
  begin_writing
  first_outage 100 is_unpublished
  is_upgraded b 3
  announce "a is back"
  old_site_is_back
  soon 60 "a is fenced" is_not_served at users curl -fsS -m 5 -u admin:admin123 -T /etc/hostname "http://a:$port/repository/releases/fenced"
  expect "a dry run of the return succeeds" understudy_ return "$pair" --dry-run
  if by_helm; then before_return=$(<"$LAB/run/silent"); expect "it names the upgrade" grep -F "was upgraded at sh" <<<"$before_return"; fi
  returns_all 100
  if by_helm && [ -z "${LAB_VALUES:-}" ]; then has_kept_the_secret; fi
  soon 60 "it has left nothing at b" has_nothing_new b
  is_upgraded a 3
  expect "the objects are exported" understudy_ capture
  moves_for_good
}

# The upgrade at b has changed it.
has_kept_the_secret() {
  local copy
  copy=$pair.before-$(seen .run.id | jq -r .)
  expect "b keeps a copy of the changed Secret" test \
    "$(kubectl_at b -n "$namespace" get secret "$copy" -o json | jq -r '.data[] | @base64d')" = "{ }"
  expect "an operator deletes it" kubectl_at b -n "$namespace" delete secret "$copy"
}

moves_for_good() {
  soon 120 "there is a recovery point" is_protected
  expect "the service moves to b" understudy_ switchover "$pair" --reason "for good" --wait
  soon 20 "users upload to b" upload moved/1
  expect "it stays there" understudy_ stay "$pair" --wait
  ln -sfn "$LAB/newcomer/gz" "$LAB/us-gz"
  echo "state: { file: $LAB/newcomer/state-gz }" >>"$LAB/us-gz/understudy.yaml"
  daemon_dir=us-gz; start_daemon
  soon 150 "the daemon at a has followed the route" is_role at_a
  expect "a stands by again" understudy_ reprotect "$pair" --set-aside "rbd/$(image_of a)" --wait
  expect "no Service at a would publish a prepared Nexus" eval "! (kubectl_at a -n $namespace get services || echo NodePort) | grep NodePort"
  soon 120 "the objects of b are exported" understudy_ capture
  expect "preflight at a finds nothing broken" understudy_ preflight
  daemon_dir=us-newcomer
}

is_unpublished() {
  expect "nothing publishes Nexus at b" has_none b services,ingresses
  if by_helm; then expect "Helm does not list it there" has_revision b ''; fi
}

# Nexus is changed as its owner would do it, and serves afterwards.
is_upgraded() { # SITE REVISION
  if by_helm; then
    expect "helm list shows the release at $1" has_revision "$1" $(($2 - 1))
    expect "helm upgrade works at $1" helm_at "$1" upgrade "$release" "$LAB/chart" -f "$values/values.yaml" -f "$values/upgrade.yaml"
    expect "it has made revision $2" has_revision "$1" "$2"
  else
    expect "kubectl apply works at $1" eval "sed 's/Seconds: 15/Seconds: 14/' $here/machinery/workloads/deployment.yaml |
      kubectl_at $1 -n $namespace apply -f - -l '!foreign'"
  fi
  expect "the pod is replaced" kubectl_at "$1" -n "$namespace" rollout status "$controller" --timeout=300s
  soon 60 "users upload to $1" eval "upload upgraded/$1 && comes_from $1 upgraded/$1"
}

has_revision() { local all; all=$(helm_at "$1" list -o json) && [ "$(jq -r '.[].revision' <<<"$all")" = "$2" ]; } # SITE NUMBER
has_none() { local all; all=$(kubectl_at "$1" -n "$namespace" get "$2" -o name) && [ -z "$all" ]; } # SITE KINDS
everything() { # SITE
  kubectl_at "$1" -n "$namespace" get sts,deploy,rs,pod,svc,ingress,networkpolicy,sa,secret,cm,pvc,pv -o name && images_at "$1"; }
has_nothing_new() { local now; now=$(everything "$1") && diff <(echo "$before") <(echo "$now"); } # SITE
