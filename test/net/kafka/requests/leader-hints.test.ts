/** Hints with the real table of placements, which knows no actor -1. */
import t from 'tap'
import { noActor } from '../../../../src/actors/controller/messages.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { RequestOptions } from '../../../../src/net/kafka/request-context.ts'
import { LeaderHints } from '../../../../src/net/kafka/requests/records/leader-hints.ts'
import { ThreadAddresses } from '../../../../src/net/kafka/thread-addresses.ts'
import { MetadataCache } from '../../../../src/net/gateway/metadata-cache.ts'
import { Placement, threadOf } from '../../../../src/runtime/actors/placement.ts'
import { plainListener } from '../../../support/listeners.ts'
import { brokerImage, clusterImage, partitionImage } from '../../network-kit.ts'

t.test('a partition that has left this broker, while the image still names it as the leader, gets no hint', async t => {
  const placement = new Placement()
  const metadata = new MetadataCache()
  metadata.replace([], clusterImage([{ ...brokerImage(1), threadPorts: [9093, 9094] }]))
  const options = { threads: new ThreadAddresses(0, actor => threadOf(placement.lookup(actor))) } as RequestOptions
  const partition = { ...partitionImage({ leader: 1, actor: noActor }), thread: 1 }
  t.equal(new LeaderHints({ metadata, options }, plainListener).of(ErrorCode.NOT_LEADER_OR_FOLLOWER, partition), null)
})
