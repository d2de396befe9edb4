# The pod and the values of the first chart, unchanged, to test an upgrade from it.
apiVersion: v2
name: understudy
description: A failover daemon for Sonatype Nexus on mirrored Ceph storage
type: application
version: 0.1.0
appVersion: 0.1.0
