# The parts that build the image, and run it in the ways in which people run containers.
broker=(ringmq broker --advertised-addr localhost --http-console on)

build_image() {
  docker image inspect ringmq > /dev/null 2>&1 && return
  docker import --change 'ENV PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin' base.tar \
    "$(sed -n 's/^FROM //p' /opt/ringmq/Dockerfile)" > /dev/null
  check 'the image builds' '' docker build --tag ringmq /opt/ringmq
}

state() { docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' "$@"; }
has_settled() { is_ready || [[ $(state broker) != running* ]]; }
becomes_ready() { eventually has_settled && is_ready || { docker logs broker; false; }; }
remove() { docker rm --force --volumes broker > /dev/null; }
once() { timeout 400 docker run --rm "$@"; }

# Starts the container `broker` with the given arguments of `docker run`.
launch() { build_image; docker run --detach --name broker --publish 127.0.0.1:9092:9092 "$@" > /dev/null; }
start() { launch "$@"; check 'it starts' '' becomes_ready; }

check_use() {
  check 'it takes messages' '' produce
  check 'it returns them' '' has_messages
  check 'it serves the console' '<html' page http://localhost:9092/ui
}

part_docker() {
  start --volume data:/data "${broker[@]}" && check_use
  check 'a second container on the volume is refused' 'is in use' fails once --volume data:/data "${broker[@]}"
  docker kill broker > /dev/null; remove
  start --volume data:/data "${broker[@]}" && check 'a new container has the messages after a kill' '' has_messages
  docker stop -t 90 broker > /dev/null
  check 'it stops cleanly' '^exited 0$' state broker
  remove
}

part_hardened() {
  start --read-only --cap-drop ALL --security-opt no-new-privileges "${broker[@]}" && check_use
  remove
}

part_any_user() {
  start --user 12345:0 "${broker[@]}" && check_use
  remove
}

part_bind_mount() {
  build_image; mkdir -p /srv/mounted
  check "the error for root's folder names the user and the remedy" 'user 1000 .*chown -R 1000' \
    fails once --volume /srv/mounted:/data "${broker[@]}"
  chown -R 1000 /srv/mounted
  start --volume /srv/mounted:/data "${broker[@]}"
  remove
}

part_no_flags() {
  start --hostname mq ringmq && check 'it advertises its host name' ' at mq:9092' kcat -L -b localhost:9092 -m 60
  remove
}

has_printed() { [[ $(docker logs broker 2>&1) =~ $1 ]]; }

part_half_core() {
  start --cpus 0.5 "${broker[@]}" && check 'it takes messages' '' produce
  remove
}

part_service_links() {
  start --env RINGMQ_PORT=tcp://127.0.0.1:9092 --env RINGMQ_SERVICE_HOST=127.0.0.1 \
    --env RINGMQ_JOBS_PORT=tcp://127.0.0.1:11300 "${broker[@]}"
  check 'it warns of the variable' 'RINGMQ_JOBS_PORT: ignored' docker logs broker
  remove
}

part_little_memory() {
  launch --memory 256m --memory-swap 256m "${broker[@]}" --threads 16
  eventually has_printed 'may kill it'
  check 'it warns that 16 threads do not fit' 'with 16 threads.*limit of 256.*lower threads' docker logs broker
  remove
  start --memory 256m --memory-swap 256m "${broker[@]}" && check 'the default number fits' '' produce
  remove
}

part_image_backup() {
  local id
  start "${broker[@]}" && check 'it takes messages' '' produce
  id=$(once --network container:broker --volume backups:/backups ringmq backup create --store /backups --json |
    jq --raw-output .id)
  remove
  check 'the package finds the S3 client' function once --workdir /usr/local/lib/node_modules/ringmq \
    --entrypoint node ringmq --eval "import('@aws-sdk/client-s3').then(s3 => console.log(typeof s3.S3Client))"
  check 'a container makes a backup' '[0-9]' echo "$id" || return
  start --volume backups:/backups:ro "${broker[@]}" --restore-from /backups --restore-backup "$id" &&
    check 'the restored broker has the messages' '' has_messages
  remove
}
