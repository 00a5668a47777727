# Runs the given parts inside the virtual machine. A failed check does not end the run, because a run takes long.
set -uo pipefail
grep --quiet ringmq.trial /proc/cmdline || { echo 'This script resets its machine, so only boot.sh may run it.'; exit 2; }
PATH=/opt/ringmq/node_modules/.bin:$PATH
passed=0; failed=0; login=(); parts=("$@"); after_boot=

# check WHAT PATTERN COMMAND... passes if the command succeeds, and its output matches the regular expression.
check() {
  local what=$1 pattern=$2 output; shift 2
  if output=$("$@" 2>&1) && [[ $output =~ $pattern ]]; then
    passed=$((passed + 1)); echo "[$SECONDS s] ok $part: $what"
  else
    failed=$((failed + 1)); echo "[$SECONDS s] FAILED $part: $what; expected /$pattern/ from: $*"
    tail -n 30 <<< "$output"
    return 1
  fi
}

# Repeats a command until it succeeds, for at most five minutes.
eventually() {
  local end=$((SECONDS + 300))
  until "$@"; do ((SECONDS < end)) || return 1; sleep 2; done
}

# manual TEXT runs the block of commands in deploy.md that contains the text.
manual() {
  local block=$(awk -v RS='```' -v text="$1" 'sub(/^sh\n/, "") && index($0, text)' deploy.md)
  [ -n "$block" ] && bash -e -c "$block"
}

# hang_thread PID stops one thread of a broker inside the kernel, as a dead volume would, and waits for the broker's end.
hang_thread() {
  local group=/sys/fs/cgroup$(cut -d : -f 3 "/proc/$1/cgroup")/stuck
  local thread=$(grep --files-with-matches reactor-0 /proc/"$1"/task/*/comm | cut -d / -f 5 | sort -n | head -n 1)
  mkdir -p "$group" && echo threaded > "$group/cgroup.type" && echo "${thread:?}" > "$group/cgroup.threads" &&
    echo 1 > "$group/cgroup.freeze" && eventually test ! -e "/proc/$1"
}

# reset_machine FUNCTION loses all that is not on the disk. The next boot calls the function, and runs the other parts.
reset_machine() {
  after_boot=$1
  declare -p passed failed part parts after_boot > progress
  sync progress .
  echo b > /proc/sysrq-trigger
}

fails() { ! "$@"; }
is_ready() { curl --fail --silent --max-time 10 --output /dev/null http://127.0.0.1:9092/ready; }
page() { curl --fail-with-body --silent --show-error --location --max-time 200 "$@"; }
orders() { timeout 200 kcat -b localhost:9092 -t orders -m 60 "${login[@]}" "$@"; }
produce() { seq 1000 | orders -P; }
has_messages() { orders -C -e -q | sort -n | cmp - <(seq 1000); }

source systemd.sh; source containers.sh; source compose.sh
if [ -f progress ]; then
  source ./progress; "$after_boot"
else
  systemctl --version | head -n 1; docker --version; docker compose version
  remove_leftovers
fi
while ((${#parts[@]} > 0)); do
  part=${parts[0]}; parts=("${parts[@]:1}")
  "part_$part"
done
echo "$passed checks passed, $failed failed"
