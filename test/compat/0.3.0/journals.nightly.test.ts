/** Today's broker and be458845 replay each other's journals, after a kill that follows a burst. */
import t from 'tap'
import { projectRoot } from '../../support/folders.ts'
import { thisMachine } from '../../../src/broker/main/sizing.ts'
import { burstFactor } from '../../../src/broker/reactor/thread-budgets.ts'
import { RawClient } from '../../support/raw-client.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { until } from '../../support/until.ts'
import { checkBursts, eraseJournaled, hasGrown, journalsIn, mib, writeBursts } from '../kit/bursts.ts'
import { openRelease, withoutRelease } from './release.ts'

const skip = withoutRelease || (burstFactor({ ...thisMachine(), threads: 1 }) < 3 && 'journals need more memory to grow')

t.test('each version restores what only a journal holds', { skip }, async t => {
  const dataDir = t.testdir()
  const { root: release, level } = openRelease()
  // The level stays as it does during an upgrade. The release would refuse a higher one.
  const keepLevel = ['--import', import.meta.resolve(`../../system/cluster/first-level.ts?max=${level}`)]
  const start = async (root: string): Promise<[BrokerProcess, RawClient]> => {
    const flags = ['--threads', '1', '--jobs-port', '0']
    const broker = await BrokerProcess.start({ dataDir, root, flags, nodeFlags: root === release ? [] : keepLevel })
    return [broker, await RawClient.connect(broker.address)]
  }
  let [broker, client] = await start(release)
  try {
    for (const [turn, reader] of [projectRoot, projectRoot, release].entries()) {
      const topic = `burst-${turn}`
      await until(() => journalsIn(dataDir).length === 0, 'the replayed journal is deleted')
      const sizes = await writeBursts(client, dataDir, topic, turn > 0 ? 30 : 0)
      await broker.kill()
      t.ok(eraseJournaled(dataDir) > (turn > 0 ? mib : 50_000), 'the largest record')
      t.equal(hasGrown(dataDir), turn > 0, 'a file has grown beyond the piece that replay reads at once')
      ;[broker, client] = await start(reader)
      await checkBursts(t, client, topic, sizes)
    }
  } finally {
    await broker.kill()
  }
})
