/** A quarantined partition rejects every request with the kind of reply that the requester expects. */
import t from 'tap'
import { QuarantinedPartition } from '../../../src/actors/partition/quarantined.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { ActorId } from '../../../src/base/ids.ts'
import { ActorKit } from '../../runtime/kit.ts'

const requested = { replyTo: 7 as ActorId, correlation: 3 }

t.test('a storage error, and for groups that lived in it: look elsewhere', async t => {
  const kit = new ActorKit<any>(new QuarantinedPartition(() => {}))
  const respond = (kind: string): unknown => kit.feed({ kind, ...requested }).toldTo(requested.replyTo)
  t.match(respond('describe-log'), [{
    kind: 'log-described',
    correlation: 3,
    errorCode: ErrorCode.KAFKA_STORAGE_ERROR
  }])
  t.match(respond('join-group'), [{ kind: 'undeliverable', correlation: 3, reason: 'restarting' }])
  t.same(respond('unwatch'), [])
})
