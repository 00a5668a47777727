# Runs the given parts inside the virtual machine. A failed check does not end the run, because a run takes long.
set -uo pipefail
PATH=/opt/ringmq/node_modules/.bin:$PATH
passed=0; failed=0; login=()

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

fails() { ! "$@"; }
is_ready() { curl --fail --silent --max-time 10 --output /dev/null http://127.0.0.1:9092/ready; }
page() { curl --fail-with-body --silent --show-error --location --max-time 200 "$@"; }
orders() { timeout 200 kcat -b localhost:9092 -t orders -m 60 "${login[@]}" "$@"; }
produce() { seq 1000 | orders -P; }
has_messages() { orders -C -e -q | sort -n | cmp - <(seq 1000); }

source systemd.sh; source containers.sh; source compose.sh
systemctl --version | head -n 1; docker --version; docker compose version
for part in "$@"; do "part_$part"; done
echo "$passed checks passed, $failed failed"
