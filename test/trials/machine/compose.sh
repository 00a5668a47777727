# The part that runs the Compose file.
compose() { docker compose --progress quiet --file /opt/ringmq/deploy/compose/compose.yaml --file slow.yaml "$@"; }
compose_up() { compose up --wait --wait-timeout 900 "$@" || { compose logs --tail 8; false; }; }

part_compose() {
  build_image
  # In emulation, starting Node.js every two seconds for three health checks leaves the brokers no processor time.
  echo services: > slow.yaml
  printf '  broker-%s: { healthcheck: { start_period: 10m, start_interval: 30s, interval: 5m, timeout: 2m } }\n' 1 2 3 \
    >> slow.yaml
  check 'three brokers start' '' compose_up --build || { compose down; return; }
  check 'a topic gets three replicas' '3 replicas' compose exec -T broker-1 ringmq topic create orders --timeout 120s
  check_use
  kill -KILL "$(pid_of ringmq-broker-2-1)"
  check 'a killed broker is restarted' '' eventually has_restarted ringmq-broker-2-1 1
  check 'a broker ends after a thread has hung' '' hang_thread "$(pid_of ringmq-broker-3-1)"
  check 'it is restarted' '' eventually has_restarted ringmq-broker-3-1 1
  check 'both become healthy' '' compose_up
  compose stop
  check 'all stop cleanly' '^(exited 0.?){3}$' state ringmq-broker-{1,2,3}-1
  compose down
  check 'new containers start' '' compose_up && check 'they have the messages' '' has_messages
  compose down --volumes
}
