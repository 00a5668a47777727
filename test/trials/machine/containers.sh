# The parts that build the image, and run it in the ways in which people run containers.
broker=(ringmq broker --security off --advertised-addr localhost --http-console on)

build_image() {
  docker image inspect ringmq > /dev/null 2>&1 && return
  docker import --change 'ENV PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin' base.tar \
    "$(sed -n 's/^FROM //p' /opt/ringmq/Dockerfile)" > /dev/null
  check 'the image builds' '' docker build --tag ringmq /opt/ringmq
  sync
}

remove_leftovers() {
  docker ps --all --quiet | xargs --no-run-if-empty docker rm --force > /dev/null
  docker volume prune --all --force > /dev/null
}

state() { docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' "$@"; }
pid_of() { docker inspect --format '{{.State.Pid}}' "$1"; }
has_restarted() { [ "$(docker inspect --format '{{.RestartCount}}' "$1")" = "$2" ]; }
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

# The README's container stays in the foreground and has no name, so two flags are added to its command.
part_readme() {
  build_image
  check "the README's commands work" '' env --chdir /opt/ringmq \
    bash -e -c "$(sed -n 's/^docker run/& --detach --name broker/; /^docker /p' README.md)"
  check 'it starts' '' becomes_ready && check_use
  remove_leftovers
}

returns() { eventually has_restarted broker "$1" && eventually is_ready; }

part_restarts() {
  build_image
  check "the manual's command works" '' manual '--restart unless-stopped'
  check 'it starts' '' becomes_ready || { remove; return; }
  check 'it sees the limit' 'a memory limit of 512' docker logs broker
  check 'it takes messages' '' produce
  kill -KILL "$(pid_of broker)"
  check 'a killed broker is restarted' '' returns 1
  check 'process 1 ends after a thread has hung' '' hang_thread "$(pid_of broker)"
  check 'the log says why' 'thread stuck' docker logs broker
  check 'it is restarted' '' returns 2
  check 'it has the messages' '' has_messages
  docker stop broker > /dev/null
  check 'it stops cleanly' '^exited 0$' state broker
  remove
}

# The load runs in the container's network, because Docker's proxy would read on behalf of clients that do not.
grow() { timeout 900 nsenter --net --target "$1" node /opt/ringmq/load.mjs "$LOAD" "$@" > growth.txt; }

part_memory() {
  local mib=512 pid group
  start --memory ${mib}m --memory-swap ${mib}m --cpus 0.5 "${broker[@]}" || { remove; return; }
  pid=$(pid_of broker); group=/sys/fs/cgroup$(cut -d : -f 3 "/proc/$pid/cgroup")
  check "it serves a healthy client beside the load $LOAD" '' grow "$pid" $mib
  cat growth.txt
  check 'the kernel has killed nothing' 'oom_kill 0' cat "$group/memory.events" &&
    echo "the peak was $(($(< "$group/memory.peak") >> 20)) MiB, with sockets and cached files"
  check 'the CPU limit has applied' 'nr_throttled [1-9]' cat "$group/cpu.stat"
  check 'no actor or thread has crashed' '' fails has_printed 'crashed|thread exited'
  check 'it takes messages afterwards' '' produce
  remove
}

part_config_file() {
  build_image; echo 'data_dir: /var/lib/ringmq' > /srv/broker.yaml
  check "the file overrides the image's default" 'data_dir.*/var/lib/ringmq' \
    once --volume /srv/broker.yaml:/broker.yaml ringmq config show --config /broker.yaml --security off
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
  build_image; check 'it needs a security mode' 'add --security off' fails once ringmq
  start --hostname mq --env RINGMQ_SECURITY=off ringmq && check 'it advertises its host name' ' at mq:9092' kcat -L -b localhost:9092 -m 60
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
