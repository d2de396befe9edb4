# entrance.sh - users reach Nexus through Traefik, with TLS. Drills must tell whether they would at b, too.
# shellcheck shell=bash disable=SC2154,SC2034 # the variables are those of tests/lab/lab

entrance() {
  "$here/parts.sh" get traefik
  LAB_TAKEOVER=clone up_sites
  scenario=entrance
  touch "$LAB/spent"
  noted through_traefik
}

through_traefik() {
  local ingress
  certify root /CN=root -addext basicConstraints=critical,CA:TRUE
  certify nexus "/CN=$name" -addext "subjectAltName=DNS:$name" -addext basicConstraints=CA:FALSE -CA "$LAB/root.crt" -CAkey "$LAB/root.key"
  expect "a has the certificate" kubectl_at a -n "$namespace" create secret tls nexus-tls --cert "$LAB/nexus.crt" --key "$LAB/nexus.key"
  ingress=$(jq -n --arg host "$name" '{ spec: { externalURL: "https://\($host)", helmValues: { ingress: {
    ingressClassName: "traefik", tls: [{ hosts: [$host], secretName: "nexus-tls" }] } } } }')
  expect "its Ingress has a class and TLS" kubectl_at a -n "$namespace" patch nexus "$pair" --type merge -p "$ingress"
  start_traefik a traefik
  start_traefik b traefik
  soon 60 "users come through Traefik at a" comes_through a
  run_init --no-drill --ca "$LAB/root.crt"
  start_daemon
  soon 240 "there is a recovery point" is_protected
  before=$(everything b)

  drill_passes "a request reached Nexus through Ingress $pair-nxrm-ha, with a valid certificate"
  expect "Traefik at b has routed the made-up name" grep -F 'understudy-invalid@kubernetes' "$LAB/run/b/traefik.log"
  expect_not "it has routed the real name" grep -F "${name//./-}@kubernetes" "$LAB/run/b/traefik.log"

  announce "the controller at b is stopped"
  stop_traefik b
  drill_fails "does not answer.*start the ingress controller"

  announce "b has another class"
  kubectl_at b delete ingressclass traefik >/dev/null
  start_traefik b public
  drill_fails "404 Not Found, so no controller there takes its class traefik"
  expect "preflight names it, too" preflight_fails_with "asks for the class traefik"

  announce "deploy.patch names that class"
  patch_class public
  expect "the daemon reloads" understudy_ reload
  drill_passes "with a valid certificate"

  announce "a is killed"; send_signal KILL a
  slowly 400 "an approval is requested" seen .request
  soon 600 "Nexus is ready at b" answered
  expect "users do not reach it yet" is_not_served through_ingress --insecure --resolve "$name:443:${address[b]}"
  expect "an operator approves" approve_as_shown
  soon 20 "users come through Traefik at b" comes_through b
  expect "they upload" through_ingress -u admin:admin123 -T "$LAB/users/first/1"
  journal_verifies
}

certify() { # NAME SUBJECT ARGUMENTS...
  silent openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj "$2" -keyout "$LAB/$1.key" -out "$LAB/$1.crt" "${@:3}"
}

# It runs in the network of the node, as Alauda's load balancer does.
start_traefik() { # SITE CLASS
  jq -n --arg name "$2" '{ apiVersion: "networking.k8s.io/v1", kind: "IngressClass", metadata: { $name },
    spec: { controller: "traefik.io/ingress-controller" } }' | kubectl_at "$1" apply -f - >/dev/null
  spawn "$1" traefik env KUBECONFIG="$LAB/k8s/site-$1/admin.kubeconfig" "$TRAEFIK" --providers.kubernetesingress --accesslog \
    --entrypoints.https.address=:443 --entrypoints.https.http.tls --global.checknewversion=false
  soon 30 "Traefik answers at $1" at us curl -sk -m 2 "https://$1/"
}
stop_traefik() { # SITE
  kill -KILL "$(live_pid "$LAB/run/$1/traefik.pid")"
  soon 10 "Traefik has ended at $1" gone "$LAB/run/$1/traefik.pid"
}

through_ingress() { at users curl -sS -f -m 10 --cacert "$LAB/root.crt" "$@" "https://$name/repository/releases/first/1"; } # ARGUMENTS...
comes_through() { # SITE
  [ "$(through_ingress -o "$LAB/users/came" -w '%{remote_ip}')" = "${address[$1]}" ] && cmp "$LAB/users/came" "$LAB/users/first/1"
}

drill_passes() { # PATTERN
  expect "a drill passes" understudy_ drill "$pair" --wait
  expect "its report says: $1" report_shows "$1"
  expect "it has proven all" seen '.drill_status | .state == "passed" and .unproven == null'
  soon 60 "it has left nothing at b" has_nothing_new b
}
drill_fails() { # PATTERN
  expect "a drill fails" eval "! understudy_ drill $pair --wait"
  soon 120 "it has ended" seen '.run.phase.phase == "ended"'
  expect "status says: $1" seen ".protection.state == \"at_risk\" and (.drill_status.reason | test(\"$1\"))"
  cat <(seen .drill_status.reason) >&2
  soon 60 "it has left nothing at b" has_nothing_new b
}

patch_class() { # CLASS
  sed -i "s|^\\( *\\)deploy:.*|&\\n\\1  patch: [{ spec: { helmValues: { ingress: { ingressClassName: $1 } } } }]|" "$LAB/$daemon_dir/understudy.yaml"
}
