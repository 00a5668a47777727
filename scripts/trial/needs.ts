/** The programs and rights that trials need. Without one of them, a trial would fail or leave a part out. */
import { spawnSync } from 'node:child_process'

const probeMsMax = 60_000

/** Each shell command succeeds if the machine has what it names. */
const probes = {
  Java: 'which java javac',
  Maven: 'which mvn',
  Go: 'which go',
  Python: 'which python3',
  kcat: 'which kcat',
  Chromium: 'test -x "$CHROMIUM" || which chromium',
  etcd: 'which etcd',
  Redis: 'which redis-server',
  MariaDB: 'which mariadbd',
  'MySQL 8': 'test -x .peers/mysql/bin/mysqld',
  SeaweedFS: 'test -x .peers/seaweedfs/bin/weed',
  protoc: 'test -x .peers/protoc/bin/protoc',
  Helm: 'test -x .peers/deploy/bin/helm || which helm',
  micromamba: 'which micromamba',
  QEMU: 'which qemu-system-x86_64',
  mmdebstrap: 'which mmdebstrap',
  root: 'test "$(id -u)" = 0',
  'the right to mount': 'unshare --mount mount -t tmpfs tmpfs /tmp',
  'memory cgroups': 'test -w /sys/fs/cgroup/memory/tasks || grep -w memory /sys/fs/cgroup/cgroup.subtree_control',
  'loop devices': 'losetup --find',
  'network namespaces': 'unshare --net ip link || unshare --map-root-user --net ip link',
  "Git's history": 'test "$(git rev-parse --is-shallow-repository)" = false'
}

export type Need = keyof typeof probes

export const isLacking = (need: Need): boolean =>
  spawnSync('sh', ['-c', probes[need]], { stdio: 'ignore', timeout: probeMsMax }).status !== 0
