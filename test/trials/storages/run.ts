/**
 * Runs the storages' tests with MySQL 8 in place of MariaDB, and then the faults of MySQL 8 and Redis Cluster at length.
 *
 *   --rounds N      how often each fault happens; 10 by default
 *   --only-faults   leaves out the storages' tests
 *
 * The conformance tests run on MariaDB, on Redis and on a Redis Cluster of three nodes. `test/trials/storages` makes every
 * kind of call while MySQL 8.4 is restarted and killed, and while the slots of a Redis Cluster with three replicas
 * migrate and its primaries hand over, die and freeze. No call may fail, and no job may be lost or run twice. CI runs
 * one round of each.
 */
import { spawnSync } from 'node:child_process'
import { parseArgs } from 'node:util'

const { rounds, 'only-faults': onlyFaults } = parseArgs({
  options: { rounds: { type: 'string', default: '10' }, 'only-faults': { type: 'boolean', default: false } }
}).values
const tests = [
  'mysql-storage',
  'redis-storage',
  'redis-connection',
  'matrix',
  'network/databases',
  'network/slow-links'
].map(name => `test/jobs/${name}.integration.test.ts`)
const env = { ...process.env, TEST_MYSQL: '8', FAULT_ROUNDS: rounds }
// The faults run without the runner, which would cut them short and hide their figures.
const faults = ['mysql', 'redis-cluster'].map(name => [`test/trials/storages/${name}.integration.test.ts`])
for (const args of onlyFaults ? faults : [['scripts/test.ts', ...tests], ...faults]) {
  if (spawnSync(process.execPath, args, { env, stdio: 'inherit' }).status !== 0) process.exitCode = 1
}
