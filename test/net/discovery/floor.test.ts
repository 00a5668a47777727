/** The founders of a cluster must run the same release. */
import t from 'tap'
import { formatAddress } from '../../../src/base/address.ts'
import { override } from '../../sim/mutations/mutation.ts'
import { listedMachines, Process, World } from './world.ts'

for (const [release, backupId] of [['0.7.0', undefined], ['a later release', 'none_level-9899']] as const) {
  t.test(`a founder meets one of ${release}: it is refused, and founds nothing`, async t => {
    const world = new World()
    const machines = listedMachines(world, 3)
    t.teardown(override(Process.prototype, 'discover', truth =>
      async function (this: Process, address, timeoutMs) {
        const discovered = await truth.call(this, address, timeoutMs) as object
        return formatAddress(address) === this.machine.address ? discovered : { ...discovered, backupId }
      }))
    const processes = [machines[0]!.start(), machines[1]!.start()]
    await world.run(10_000)
    t.ok(processes.some(({ error }) => /runs another version of RingMQ/.test(String(error))))
    t.equal(world.tables.size, 0)
  })
}
