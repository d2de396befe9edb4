apiVersion: v2
name: nxrm-ha
description: Nexus for the lab, with the traits of Alauda's chart that matter to a takeover. Not for production.
version: 1.0.0
