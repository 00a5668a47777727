/** A coordinator of the release would find no topic for a long pattern, so none is stored while one can take over. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { isAccepted } from '../kit/offsets.ts'
import { openRelease, withoutRelease } from './release.ts'

const waitMsMax = 120_000

t.test('a long pattern is accepted only after the last broker is upgraded', { skip: withoutRelease }, async t => {
  let last: { root?: string } = { root: openRelease().root }
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder: t.testdir(),
    flags: ['--threads=1', '--jobs-port=0', '--default-replication-factor=3', '--raft-rtt-millisecond=200'],
    each: index => index === 2 ? last : {}
  })
  const raw = new ClusterClient({ addresses: cluster.addresses, answerMs: 30_000 })
  t.teardown(async () => {
    await raw.close()
    await cluster.close()
  })
  await raw.ask(apis.findCoordinator, 2, { key: 'g' }, isAccepted, waitMsMax)
  const join = {
    groupId: 'g',
    memberId: 'm',
    memberEpoch: 0,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicRegex: 'orders|'.repeat(100),
    topicPartitions: []
  }
  const joinUntil = async (...codes: number[]) =>
    await raw.ask(apis.consumerGroupHeartbeat, 1, join, one => codes.includes(one.errorCode) ? one : undefined, waitMsMax)
  const { NONE, INVALID_REGULAR_EXPRESSION: invalid } = ErrorCode
  t.equal((await joinUntil(NONE, invalid)).errorCode, invalid)
  await cluster.stop(2)
  t.match(await joinUntil(NONE, invalid), { errorCode: invalid, errorMessage: /below feature level 15/ })
  last = {}
  await cluster.start(2)
  t.equal((await joinUntil(NONE)).memberEpoch, 1)
})
