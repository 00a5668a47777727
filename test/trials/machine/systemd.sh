# The parts that install the units as docs/operations/deploy.md describes, and run them.
units=/opt/ringmq/deploy/systemd
admin_login=(-X security.protocol=sasl_ssl -X ssl.ca.location=security/ca.pem -X sasl.mechanism=SCRAM-SHA-256
  -X sasl.username=admin)

ringmq() { node --no-concurrent-sparkplug /opt/ringmq/dist/cli/main.js "$@"; }
as_admin() { ringmq "$@" --profile security/profile.yaml --timeout 120s; }
property() { systemctl show --value --property "$2" "$1"; }
has_property() { [ "$(property "$1" "$2")" = "$3" ]; }
journal() { journalctl --output cat --unit "$1"; }
has_logged() { [[ $(journal "$1") =~ $2 ]]; }
log_in() { login=("${admin_login[@]}" -X "sasl.password=$(< security/admin.password)"); }
start_service() { systemctl restart ringmq && eventually is_ready || { journal ringmq; false; }; }

install_service() {
  if [ ! -d security ]; then
    ringmq security init security localhost > /dev/null
    check "the manual's installation works" '' manual 'useradd --system'
  fi
  systemctl stop ringmq; rm -rf /var/lib/ringmq
  sed s/broker-1.example.net/localhost/ $units/broker.yaml > /etc/ringmq/broker.yaml
  log_in
}

# restarts_after COMMAND... calls the command with the broker's process id.
restarts_after() {
  local restarts=$(property ringmq NRestarts)
  "$@" "$(property ringmq MainPID)" || return
  eventually has_property ringmq NRestarts $((restarts + 1)) && eventually is_ready
}

check_exposure() {
  systemd-analyze security "$1" | tail -n 1
  check "$1 has an exposure of at most 3" '' systemd-analyze security --threshold 30 "$1"
}

part_systemd() {
  local login; install_service
  echo 'threads: 2' >> /etc/ringmq/broker.yaml
  check_exposure ringmq
  check 'it starts' '' start_service || { systemctl stop ringmq; return; }
  check 'it takes messages' '' produce
  check 'the sandbox allows the fast paths' 'move to the thread.*batched with io_uring.*sendfile' journal ringmq
  check 'it serves the console' '<html' page --cacert security/ca.pem https://localhost:9092/ui
  check 'it serves the API' '"orders"' \
    page --cacert security/ca.pem --user "admin:$(< security/admin.password)" https://localhost:9092/api/v1/topics
  for signal in KILL HUP; do
    check "it restarts after SIG$signal" '' restarts_after kill -$signal
    check 'it has the messages' '' has_messages
  done
  systemctl stop ringmq
  check 'it stops cleanly' '' has_property ringmq Result success
  check 'it stays stopped' '' has_property ringmq ActiveState inactive
}

as_collector() { setpriv --reuid collector --regid collector --init-groups "$@"; }

part_reboot() {
  local login; install_service
  useradd --system collector
  systemctl --quiet enable ringmq
  check 'the machine is told to wait for the time' '' manual 'enable systemd-time-wait-sync'
  COLLECTOR=collector check 'the audit log is shared' '' manual LogsDirectoryMode
  check 'it starts' '' eventually is_ready
  check 'it restarts after a thread has hung' '' restarts_after hang_thread
  check 'the log says why' 'thread stuck' grep --text --recursive thread /var/log/ringmq
  sync
  check 'it takes messages' '' produce
  reset_machine after_reboot
}

after_reboot() {
  local login; log_in
  check 'it starts at boot' '' eventually is_ready
  check 'the wait for a time server has ended' '^timeout$' property systemd-time-wait-sync Result
  check 'the broker has waited for that' '' test "$(property ringmq ExecMainStartTimestampMonotonic)" \
    -gt "$(property systemd-time-wait-sync InactiveEnterTimestampMonotonic)"
  check 'it has the messages' '' has_messages
  check 'the collector still reads the audit log' '"event"' as_collector cat /var/log/ringmq/audit.log
  check 'it cannot read the data' 'denied' fails as_collector ls /var/lib/ringmq
  check "it cannot read the broker's secrets" 'denied' fails as_collector ls /etc/ringmq/security
  systemctl --quiet disable --now ringmq
}

part_slice() {
  local login; install_service
  systemctl set-property --runtime small.slice MemoryMax=512M
  printf '[Service]\nSlice=small.slice\n' | systemctl edit --stdin ringmq
  check 'it starts' '' start_service
  check "it sees the slice's limit" 'a memory limit of 512' grep --text --recursive memory /var/log/ringmq
  systemctl stop ringmq; systemctl --quiet revert ringmq
}

part_cgroups() {
  fallocate --length 256M /swap && chmod 600 /swap && mkswap --quiet /swap && swapon /swap
  check 'the broker keeps within cgroups of version 2' '' \
    sh -c "cd /opt/ringmq && node cgroups.mjs ${CASES//,/ } > /dev/ttyS0 2>&1"
  swapoff /swap; rm /swap
}

part_other_folder() {
  local login; install_service
  install --directory --owner ringmq /srv/ringmq
  sed -i s,/var/lib/ringmq,/srv/ringmq, /etc/ringmq/broker.yaml
  systemctl start ringmq
  check 'the error names the remedy' '' eventually has_logged ringmq 'read-only.*ReadWritePaths'
  printf '[Service]\nReadWritePaths=/srv/ringmq\n' | systemctl edit --stdin ringmq
  check 'the remedy works' '' start_service
  systemctl stop ringmq
}

part_timer() {
  local login id; install_service
  check 'the broker starts' '' start_service
  check 'it takes messages' '' produce
  head -c 24 /dev/urandom | base64 > backup.password
  check 'the user is added' '' as_admin user add backup --password-file backup.password
  check 'the role is granted' '' as_admin acl grant --user backup --role backup
  cp $units/ringmq-backup.{service,timer} /etc/systemd/system/
  install --owner ringmq --mode 600 $units/backup{.env,-profile.yaml} backup.password security/ca.pem /etc/ringmq
  install --directory --owner ringmq --mode 700 /var/backups/ringmq
  sed -i s/broker-1.example.net/localhost/ /etc/ringmq/backup-profile.yaml
  check_exposure ringmq-backup
  # The timer fires at once if its last run seems to have been yesterday.
  touch --date yesterday /var/lib/systemd/timers/stamp-ringmq-backup.timer
  systemctl --quiet enable --now ringmq-backup.timer
  eventually has_logged ringmq-backup 'Finished|Failed'
  check 'the timer makes a backup' 'Finished ringmq-backup' journal ringmq-backup
  systemctl stop ringmq-backup.timer ringmq-backup ringmq
  id=$(ringmq backup verify --store /var/backups/ringmq --json | jq --raw-output 'select(.intact).id')
  check 'the backup is intact' '[0-9]' echo "$id" || return
  rm -r /var/lib/ringmq
  printf 'restore: { from: /var/backups/ringmq, backup: "%s" }\n' "$id" >> /etc/ringmq/broker.yaml
  check 'the service restores it' '' start_service && check 'it has the messages' '' has_messages
  systemctl stop ringmq
}
