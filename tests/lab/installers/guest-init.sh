#!/bin/busybox sh
# shellcheck shell=dash
# Process 1 of the guest. The kernel's command line gives $address. Port 7000 is a shell, for guest.py.
/bin/busybox --install -s /bin
mkdir -p /dev /proc /sys /run
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
while read -r module; do insmod "/modules/$module"; done </modules/order
ip link set lo up; ip link set eth0 up; ip address add "${address:?}/24" dev eth0
nc -ll -p 7000 -e /bin/sh &
while :; do wait; sleep 1; done
