# browser.sh - two outages that are answered in a real browser: the link from the pager is opened by a viewer, on a phone, and in
# Chinese by keyboard alone; a real nginx logs people in. Pictures of the screens are left in $LAB/pictures.
# shellcheck shell=bash

browser() {
  "$here/parts.sh" get browser
  (cd "$root" && cargo build --workspace --quiet --locked "${as[@]}" --bin lab_browser)
  if [ ! -e "$LAB/ready" ]; then LAB_TAKEOVER=clone up; fi
  takes_over_on_a_clone || die "the daemon of this lab promotes: lab down, then again"
  scenario=browser
  noted answered_in_a_browser
}

answered_in_a_browser() {
  local person page=${address[us]}:8443 secrets=$LAB/us/secrets
  mkdir -p "$LAB/pictures"
  ( umask 077
    for person in maria victor; do openssl rand -hex 16 >"$secrets/$person"; done
    silent openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=understudy -keyout "$secrets/page.key" -out "$secrets/page.crt" )
  restart_with settings_with_page
  start_login_proxy
  for person in phone keyboard; do
    begin_writing
    announce "a is killed"; send_signal KILL a
    soon 90 "the pager is notified" pager_received understudy.request.v1 "https://$page/questions/"
    soon 300 "Nexus is ready at b" answered
    expect "behind nginx maria may answer" shown_by_proxy maria 'value="approve"'
    expect "and victor may not, whoever he claims to be" shown_by_proxy victor 'You may read, but not answer'
    expect "a name from elsewhere counts for nothing" test "$(at users curl -sk -o /dev/null -w '%{http_code}' -H 'X-User: maria' "https://$page/")" = 401
    expect "a viewer opens the link, and cannot answer" opens viewer victor
    expect "it is answered by $person, followed to its end, and its report is read" opens $person maria
    expect "the takeover has succeeded" ended_well
    soon 60 "users upload to b" uploads_to b 0
    restart a >/dev/null
    soon 120 "a is seen again" seen '[.signals[] | select(.name == "web" or .name == "api") | .state.state] | all(. == "up")'
    expect "the service returns" understudy_ return $pair --wait
    end_writing
  done
  expect "the journal verifies" understudy_ journal verify
}

opens() { # HOW WHO
  local link; link=$(grep -o "https://$page/questions/[a-z0-9/-]*" "$LAB/run/users/pager.log" | tail -n 1)
  at users env UNDERSTUDY_PICTURES="$LAB/pictures" "$programs/lab_browser" "$1" "$link" "$(cat "$secrets/$2")"
}
shown_by_proxy() { # WHO TEXT
  [[ $(at users curl -sS -m 10 -u "$1:lab" -H 'X-User: maria' "http://${address[witness]}:8088/pairs/$pair") == *"$2"* ]]; }

settings_with_page() {
  settings rbd
  cat <<YAML
other_site: ${site_of[a]}
listen:
  address: '$page'
  public_url: 'https://$page'
  tls: { certificate: $secrets/page.crt, key: $secrets/page.key }
  tokens:
    - { subject: maria, role: approver, token: 'file:$secrets/maria' }
    - { subject: victor, role: viewer, token: 'file:$secrets/victor' }
  login_proxy: { from: [${address[witness]}], user_header: X-User, approvers: [maria] }
YAML
}
start_login_proxy() {
  printf '%s:{PLAIN}lab\n' maria victor >"$LAB/etc/people"
  cat >"$LAB/etc/login.conf" <<CONF
daemon off; master_process off; pid $LAB/etc/login.pid;
events {}
http { access_log off; server { listen ${address[witness]}:8088; location / {
  auth_basic lab; auth_basic_user_file $LAB/etc/people;
  proxy_set_header X-User \$remote_user; proxy_pass https://$page; } } }
CONF
  spawn witness login nginx -e stderr -c "$LAB/etc/login.conf"
}
