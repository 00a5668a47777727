/** Today's broker replays the journal of be458845, and a large one of its own, after a kill that follows a burst. */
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

t.test('what only a journal holds is restored', { skip }, async t => {
  const dataDir = t.testdir()
  const start = async (root: string): Promise<[BrokerProcess, RawClient]> => {
    const flags = ['--threads', '1', '--jobs-port', '0']
    const broker = await BrokerProcess.start({ dataDir, root, flags })
    return [broker, await RawClient.connect(broker.address)]
  }
  let [broker, client] = await start(openRelease().root)
  try {
    for (const turn of [0, 1]) {
      const topic = `burst-${turn}`
      await until(() => journalsIn(dataDir).length === 0, 'the replayed journal is deleted')
      const sizes = await writeBursts(client, dataDir, topic, turn > 0 ? 30 : 0)
      await broker.kill()
      t.ok(eraseJournaled(dataDir) > (turn > 0 ? mib : 50_000), 'the largest record')
      t.equal(hasGrown(dataDir), turn > 0, 'a file has grown beyond the piece that replay reads at once')
      ;[broker, client] = await start(projectRoot)
      await checkBursts(t, client, topic, sizes)
    }
  } finally {
    await broker.kill()
  }
})
