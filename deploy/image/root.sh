#!/usr/bin/env bash
# Lays out the file system of a container image. The Dockerfile and image.sh both use it.
#
#   root.sh ROOT BINARY             the minimal image
#   root.sh ROOT BINARY SHELLS      the variants for Kafka's and RabbitMQ's scripts; SHELLS has static builds named busybox and bash-static
set -euo pipefail
umask 022
here=$(dirname "$(realpath "$0")")
install -D -m 755 "$2" "$1/tidelog"
shells=${3:+$(realpath "$3")}
cd "$1"

# Mozilla's list is preferred, because the system's bundle may have the private CAs of the machine that builds the image.
bundles=(/usr/share/ca-certificates/mozilla/*.crt)
[ -e "${bundles[0]}" ] || bundles=(/etc/pki/tls/certs/ca-bundle.crt)
[ -e "${bundles[0]}" ] || bundles=(/etc/ssl/certs/ca-certificates.crt)
[ -e "${bundles[0]}" ] || { echo "root.sh: this machine has no CA certificates: install ca-certificates" >&2; exit 1; }
mkdir -p etc/ssl/certs
awk 1 "${bundles[@]}" >etc/ssl/certs/ca-certificates.crt

# A new volume gets the mode of its mount point, and any user must be able to write there. These are Tidelog's path and those of
# Kafka's and RabbitMQ's images (crates/services/container/src/volume.rs).
volumes=(data tmp tmp/kraft-combined-logs tmp/kafka-logs var/lib/kafka var/lib/kafka/data bitnami bitnami/kafka bitnami/kafka/data)
install -d -m 1777 "${volumes[@]}" var/lib/rabbitmq{,/mnesia}
# It shows that no mount hides this directory (crates/services/container/src/rabbitmq/conf.rs).
install -D -m 644 /dev/null etc/rabbitmq/conf.d/.of-image
[ -n "$shells" ] || exit 0

mkdir -p bin usr/sbin opt/bitnami/scripts/kafka etc/kafka/docker etc/confluent/docker
# Users' scripts write to these directories, and refer to these files, which Kafka's images generate.
install -d -m 777 opt/{,bitnami/}kafka{,/config,/config/kraft} etc/kafka{,/secrets} var/log/kafka
for file in opt/{,bitnami/}kafka/config/{producer,consumer,server,kraft/server}.properties etc/kafka/{kafka,server}.properties \
  opt/bitnami/kafka/config/kafka_jaas.conf; do
  install -m 666 /dev/null "$file"
done
for link in usr/bin opt/kafka/bin opt/bitnami/kafka/bin; do ln -s /bin "$link"; done
install -m 755 "$shells/busybox" bin/busybox
install -m 755 "$shells/bash-static" bin/bash
ln -s bash bin/sh
ln -s /tidelog bin/tidelog
for applet in awk base64 basename cat chmod chown cp cut date df dirname du echo egrep env expr false find grep head hostname id kill \
  less ln ls mkdir mktemp mv netstat nslookup ps readlink realpath rm sed seq sleep sort stat tail tar tee test timeout touch tr true uname \
  uniq vi wc wget which whoami xargs; do
  ln -s busybox "bin/$applet"
done
printf '%s\n' root:x:0:0::/data:/bin/bash appuser:x:1000:0::/data:/bin/bash rabbitmq:x:999:999::/var/lib/rabbitmq:/bin/bash >etc/passwd
printf '%s\n' root:x:0: rabbitmq:x:999: >etc/group

install -m 755 "$here/nc" "$here/kafka-tool" "$here/rabbitmq-tool" "$here/rabbitmqadmin" bin/
install -D -m 644 "$here/rabbitmq-api.sh" usr/lib/rabbitmq-api.sh
# The tools in the second line of this list only say what to use instead.
for tool in kafka-{broker-api-versions,cluster,configs,console-consumer,console-producer,consumer-groups,metadata-quorum} \
  kafka-{acls,delete-records,features,get-offsets,log-dirs,producer-perf-test,reassign-partitions,run-class} \
  kafka-{server-start,storage,topics} zookeeper-server-start; do
  ln -s kafka-tool "bin/$tool"
  ln -s kafka-tool "bin/$tool.sh"
done
ln -s kafka-tool bin/cub
for tool in rabbitmqctl rabbitmq-{diagnostics,plugins,server}; do ln -s rabbitmq-tool "bin/$tool"; done
install -d -m 777 etc/rabbitmq{,/conf.d} run/rabbitmq var/log/rabbitmq

# script PATH LINE...
script() { printf '%s\n' '#!/bin/bash' "${@:2}" >"$1" && chmod 777 "$1"; }
# Users and Testcontainers edit the start scripts of Kafka's images before they run them.
for docker in etc/kafka/docker etc/confluent/docker; do
  for empty in bash-config configure ensure; do script "$docker/$empty"; done
  script "$docker/launch" 'exec /tidelog serve --container'
  script "$docker/run" "/$docker/configure && exec /$docker/launch"
  chmod 777 "$docker"
done
script opt/bitnami/scripts/kafka/entrypoint.sh 'exec "$@"'
script opt/bitnami/scripts/kafka/setup.sh
mkdir -p usr/local/bin
script usr/local/bin/docker-entrypoint.sh 'exec "$@"'
script opt/bitnami/scripts/kafka-env.sh
ln -s /etc/kafka/docker/run opt/bitnami/scripts/kafka/run.sh
ln -s /opt/bitnami/scripts/kafka/{entrypoint,run}.sh .
