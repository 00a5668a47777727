/** A move between threads that never ends, on a broker that stays up. */
import t from 'tap'
import { Partition } from '../../../src/actors/partition/partition.ts'
import type { ActorId } from '../../../src/base/ids.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { ActorState } from '../../../src/runtime/actors/placement.ts'
import { override } from '../mutations/mutation.ts'
import { onStage } from './stage.ts'

t.test('the followers of a sleeping leader replace it if its log cannot be opened again', async t => {
  let id: ActorId
  t.teardown(override(Partition.prototype, 'receive', truth =>
    function (this: Partition, message, out, now) {
      if (message.kind === 'append') id = out.self
      truth.call(this, message, out, now)
    }))
  await onStage(1, stage => {
    const { world, admin } = stage
    const leaderNow = () => stage.brokers.find(broker => broker === admin.client.leaderOf(0))!
    const write = (): void =>
      world.complete('a write is acknowledged', 5000, async () => {
        await admin.refresh()
        t.same(await stage.write(admin, leaderNow(), [0]), [ErrorCode.NONE])
      })
    write()
    stage.run(3000)
    const leader = leaderNow()
    const [system] = leader.incarnation!.systems
    world.plan(0, 'move', leader.incarnation, () => {
      system!.placement.set(id, system!.thread, ActorState.moving)
      system!.leave(id)
    })
    stage.run(8000)
    write()
    t.not(leaderNow().number, leader.number)
  })
})
