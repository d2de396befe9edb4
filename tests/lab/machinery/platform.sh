# platform.sh - makes the lab look like the platform of a user who has followed Alauda's runbook, before `understudy init`.
# shellcheck shell=bash disable=SC2154 # the variables are those of tests/lab/lab

set_reclaim_policy() { kubectl_at a patch pv "$(volume a)" -p "{ \"spec\": { \"persistentVolumeReclaimPolicy\": \"$1\" } }"; } # POLICY

# The runbook creates the exported volume and claim at the standby site in advance.
follow_runbook() {
  expect "the volume has the runbook's reclaim policy" set_reclaim_policy Delete
  kubectl_at b get namespace "$namespace" >/dev/null 2>&1 || kubectl_at b create namespace "$namespace" >/dev/null
  kubectl_at a get pv "$(volume a)" -o json | jq 'del(.spec.claimRef, .metadata.resourceVersion)' | kubectl_at b create -f - >/dev/null
  kubectl_at a -n "$namespace" get pvc "$claim" -o json | jq 'del(.metadata.resourceVersion)' | kubectl_at b create -f - >/dev/null
  expect "the runbook's claim is bound at b" kubectl_at b -n "$namespace" wait --for=jsonpath='{.status.phase}'=Bound --timeout=60s "pvc/$claim"
}

manager_url() { echo "https://${address[witness]}:8443/kubernetes/gz"; }

# An nginx at the third site plays the cluster manager of a. Its kubeconfig is $LAB/manager/admin.kubeconfig.
start_manager() {
  local dir=$LAB/manager admin=$LAB/k8s/site-a/admin.kubeconfig server
  mkdir -p "$dir"
  server=$(kubectl_at a config view -o jsonpath='{.clusters[0].cluster.server}')
  [ -e "$dir/crt" ] || silent openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 -subj /CN=manager -keyout "$dir/key" \
    -out "$dir/crt" -addext "subjectAltName=IP:${address[witness]}" -addext basicConstraints=critical,CA:FALSE
  cat >"$dir/nginx.conf" <<CONF
daemon off; master_process off; pid $dir/pid; error_log stderr; events {}
http {
  access_log off; client_body_temp_path $dir/body; proxy_temp_path $dir/proxy;
  server {
    listen 8443 ssl; ssl_certificate $dir/crt; ssl_certificate_key $dir/key;
    location /kubernetes/gz/ {
      proxy_pass $server/; proxy_http_version 1.1; proxy_buffering off;
      proxy_set_header Upgrade \$http_upgrade; proxy_set_header Connection \$http_connection;
    }
  }
}
CONF
  spawn witness nginx nginx -e stderr -c "$dir/nginx.conf"
  cp "$admin" "$dir/admin.kubeconfig"
  lead_through_manager "$dir/admin.kubeconfig"
  soon 20 "the cluster manager of a answers" at us "$KUBE_BIN/kubectl" --kubeconfig "$dir/admin.kubeconfig" get namespace default
}

lead_through_manager() { # KUBECONFIG
  local kubectl=("$KUBE_BIN/kubectl" --kubeconfig "$1")
  silent "${kubectl[@]}" config set-cluster "$("${kubectl[@]}" config view -o jsonpath='{.clusters[0].name}')" \
    --server "$(manager_url)" --certificate-authority "$LAB/manager/crt" --embed-certs
}

# With LAB_THROUGH_MANAGER the daemon has to use the manager too, as if `init` had reached no direct address.
init_has_adapted() {
  local kubeconfig=$LAB/newcomer/sh/gz.kubeconfig
  expect "init has chosen the direct address of a" grep -F "https://${address[a]}:" "$kubeconfig"
  expect "the runbook's claim and volume are gone at b" test -z "$(kubectl_at b get pv,pvc -A -o name || echo unread)"
  expect "their image is still there" has_image b "$image"
  expect "init has named the reclaim policy at a" grep -F "has the reclaim policy Delete" "$LAB/run/init.log"
  expect "its advice is followed" set_reclaim_policy Retain
  [ -z "${LAB_THROUGH_MANAGER:-}" ] || lead_through_manager "$kubeconfig"
}

manager_fails_alone() {
  announce "the cluster manager of a is killed"
  stop_part witness/nginx
  soon 60 "the daemon sees the control plane down" domain_is control_plane down
  never 90 "SiteDown, a request or a run" '(.record == "verdict" and .to == "SiteDown") or .record == "requested"'
  start_manager
  soon 120 "the pair is protected" is_protected
}
