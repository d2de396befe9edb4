#!/bin/sh
# What both packages run after an installation or an upgrade.
getent passwd understudy >/dev/null ||
  useradd --system --user-group --home-dir /var/lib/understudy --shell /usr/sbin/nologin understudy
[ -d /etc/understudy ] || install -d -m 750 -g understudy /etc/understudy
# systemd creates it only since version 235.
[ -d /var/lib/understudy ] || install -d -m 750 -o understudy -g understudy /var/lib/understudy
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
systemctl --quiet is-active understudy || exit 0
# A daemon that does not start watches nothing. The old one continues until it is stopped.
if runuser -u understudy -- understudy check >/dev/null; then
  systemctl restart understudy
else
  echo "understudy: the old version continues to run: \`understudy check\` of the new one finds an error in the settings" >&2
fi
