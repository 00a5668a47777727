/** A partition's first share request loads the code of share groups. */
import t from 'tap'
import { ShareLoader } from '../../../../src/actors/partition/share/share-loader.ts'
import { shareLimits } from '../../../../src/actors/partition/share/limits.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { ActorKit, KitOutbox } from '../../../runtime/kit.ts'

const { NONE, NOT_LEADER_OR_FOLLOWER } = ErrorCode
const owner = { onTraffic: () => {}, onProgress: () => {} }

function setUp (role = 'leader') {
  const loader = new ShareLoader(async () => undefined, { replica: { role } } as never, owner)
  const out = new KitOutbox(new ActorKit({ receive: () => {} }))
  const request = (correlation: number, more = {}): boolean =>
    loader.receive({ kind: 'share-acquire', replyTo: 2, correlation, ...more } as never, out, 0)
  const errors = (): number[] => out.told.splice(0).map(({ message }) => (message as any).errorCode)
  return { loader, out, request, errors }
}

t.test('requests wait for one load, and reach the groups in order', async t => {
  const { loader, out, request, errors } = setUp()
  request(0, { kind: 'share-describe-keys' })
  t.same([errors(), loader.isInUse], [[NONE], false], 'an operator has nothing to see in groups that are not loaded')
  request(1, { kind: 'share-describe-keys', isMonitor: true })
  t.same([out.effects.length, loader.isInUse], [1, true])
  request(2)
  const served: number[] = []
  const groups = { request: ({ correlation }: { correlation: number }) => served.push(correlation) }
  loader.receive({ kind: 'share-loaded', groups: groups as never }, out, 0)
  request(3)
  t.same([served, errors(), out.effects.length], [[1, 2, 3], [], 1])
})

t.test('a follower, a full queue and a failed load send the client to look for the leader', async t => {
  const follower = setUp('follower')
  follower.request(1)
  t.same(follower.errors(), [NOT_LEADER_OR_FOLLOWER])
  const { loader, out, request, errors } = setUp()
  for (let correlation = 0; correlation <= shareLimits.requestsMax; correlation++) request(correlation)
  t.same(errors(), [NOT_LEADER_OR_FOLLOWER])
  loader.receive({ kind: 'share-loaded', groups: undefined }, out, 0)
  t.equal(errors().filter(errorCode => errorCode === NOT_LEADER_OR_FOLLOWER).length, shareLimits.requestsMax)
})
