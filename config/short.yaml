# A complete failover in 13 lines. Put this file and what it names into one directory, at both sites; only `here` differs.
# `understudy check --explain` prints all settings that follow from it. The mode is confirm, so the daemon takes snapshots in production;
# `mode: observe` only watches. Relative paths begin at the directory of this file. Secrets are files that only the daemon can read.
here: west                                  # the site that this daemon runs at; or --here west, or UNDERSTUDY_HERE=west
sites:                                    # the two sites: how to reach the cluster, the IP address of Nexus there, how to reach Ceph
  east: { cluster: { kubeconfig: east.kubeconfig }, nexus: 10.1.0.20, ceph: { config: east.conf, user: client.understudy, keyring: east.keyring } }
  west: { cluster: { kubeconfig: west.kubeconfig }, nexus: 10.2.0.20, ceph: { config: west.conf, user: client.understudy, keyring: west.keyring } }
pairs:
  # resource: NAMESPACE/NAME of the custom resource. url: what users know. user: default admin. ca: roots to trust (default the system's).
  - nexus: { resource: nexus-dr/nexus-ddrs, url: 'https://nexus.example.net', ca: ca.crt, user: understudy, password: file:secrets/nexus }
    storage: { rbd: { images: [myblock/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119] } } # the mirrored image of each volume
    takeover: clone                       # Nexus starts here before the approval; without this line, after it, on the promoted images
    rpo_max: 15m                          # the greatest loss that is accepted without an override (default 30m)
    route: [{ dns_update: { server: 10.0.0.53, zone: example.net, tsig: file:secrets/tsig } }] # sets the name in `url` to the new site
    # Beside this file are also nexus-ddrs/ with the Secrets, PV and PVC of Nexus, and nexus-ddrs.yaml with its custom resource.
notify: [{ alertmanager: 'http://alertmanager.example.org:9093' }] # who gets alerts and approval requests, unless a pair has its own list
