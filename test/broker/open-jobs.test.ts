/** All job clients of a broker may be on one thread, so its limits must not depend on the number of threads. */
import t from 'tap'
import { systemClock } from '../../src/base/clock.ts'
import { brokerConfig } from '../../src/config/config.ts'
import { silentLogger } from '../../src/base/logging/logger.ts'
import { seededRandom } from '../../src/base/prng.ts'
import type { ReactorInit } from '../../src/broker/actor-specs.ts'
import { openJobs } from '../../src/broker/reactor/open-jobs.ts'
import { nodeSockets } from '../../src/net/node-sockets.ts'
import { NetworkKit } from '../net/network-kit.ts'

t.test('one of 64 threads has the full limits', async t => {
  const kit = await NetworkKit.open(t, {})
  const { tubes, pool, backlog } = openJobs({
    init: { threads: 64, config: brokerConfig({}), incarnation: 1 } as ReactorInit,
    io: { clock: systemClock, random: seededRandom(1), sockets: nodeSockets },
    gateway: kit.kafka.gateway,
    admit: undefined,
    metrics: kit.metrics,
    logger: silentLogger,
    total: () => 0
  })
  let tubeCount = 1
  for (; tubes.hasCapacity(`tube-${tubeCount}`); tubeCount++) tubes.change(`tube-${tubeCount}`, 0, 1)
  t.equal(tubeCount, 100_000, 'tubes in use')
  while (pool.acquire(16 << 20) !== undefined);
  t.equal(pool.lentBytes, 64 << 20, 'memory for bodies')
  t.same([backlog.add(256 << 20, 1 << 20), backlog.add(1, 1 << 20)], [true, false], 'memory for input that waits')
})
