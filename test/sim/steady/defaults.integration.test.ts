/** Cluster-wide defaults change while one of three simulated brokers cannot hear of it. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import type { SimBroker } from '../sim-broker.ts'
import { onStage, type Stage, topic } from './stage.ts'

const retentionMs = 120_000
const batchBytes = 70_000
const config = { logRetentionMs: retentionMs, logSegmentBytes: 65_536 }
const raised = { 'log.retention.ms': '86400000', 'min.insync.replicas': '3' }

function alter (stage: Stage, resourceName: string, values: Record<string, string | null>): void {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: Number(!value) }))
  const request = { resources: [{ resourceType: resourceName ? 2 : 4, resourceName, configs }], validateOnly: false }
  stage.world.complete('the settings have changed', 30_000, async () => {
    const send = () => stage.admin.send(stage.brokers[0]!, incrementalAlterConfigs, 1, request)
    while ((await send())?.resources[0]!.errorCode !== ErrorCode.NONE) await stage.sleep(200)
  })
}

/** Returns the error code of the leader. */
function write (stage: Stage, bytes = batchBytes): number | undefined {
  let code: number | undefined
  stage.world.complete('the leader has responded', 60_000, async () => {
    for (let turn = 0; code === undefined || code === ErrorCode.NOT_LEADER_OR_FOLLOWER; turn++) {
      code = (await stage.write(stage.admin, stage.brokers[turn % 3]!, [0], bytes))?.[0]
      await stage.sleep(50)
    }
  })
  return code
}

/** Stores closed segments and a snapshot that covers them, so that only their age keeps them. */
function fill (stage: Stage): SimBroker {
  for (let count = 0; count < 3; count++) write(stage)
  stage.run(35_000)
  return stage.brokers[2]!
}

const haveOldest = ({ brokers }: Stage): boolean[] =>
  brokers.map(({ disk }) => disk.sizes.entries().some(([path, size]) => /\/0+\.log$/.test(path) && size > batchBytes))

function setLinks ({ peers }: Stage, change: 'cut' | 'mend'): void {
  for (const other of [1, 2]) {
    peers[change](3, other)
    peers[change](other, 3)
  }
}

function fillDisk (stage: Stage, broker: SimBroker): void {
  broker.room(0)
  write(stage)
}

type Step = (stage: Stage, broker: SimBroker) => void
const absences: Record<string, readonly [before: Step, after?: Step]> = {
  'is down, and restarts without reaching the others': [(_, broker) => broker.kill(), (stage, broker) => {
    setLinks(stage, 'cut')
    broker.start()
  }],
  'is paused until the old limit has passed': [(_, broker) => broker.pause(), (_, broker) => broker.goOn()],
  'is cut off': [stage => setLinks(stage, 'cut')],
  'has a full disk': [fillDisk],
  'has a full disk, and restarts on it': [fillDisk, (_, broker) => {
    broker.kill()
    // A real broker takes the space for its start from its reserve.
    broker.room(4096)
    broker.start()
  }],
  'has a full disk and is cut off': [(stage, broker) => {
    fillDisk(stage, broker)
    setLinks(stage, 'cut')
  }]
}

for (const [absence, [before, after]] of Object.entries(absences)) {
  t.test(`the defaults are raised while a broker ${absence}`, async t => {
    await onStage(1, stage => {
      const broker = fill(stage)
      before(stage, broker)
      alter(stage, '', raised)
      stage.run(retentionMs)
      t.equal(write(stage, 10), ErrorCode.NOT_ENOUGH_REPLICAS)
      after?.(stage, broker)
      stage.run(65_000)
      setLinks(stage, 'mend')
      t.same(haveOldest(stage), [true, true, true])
      alter(stage, '', { 'log.retention.ms': null })
      stage.until('the configured limit applies again', () => !haveOldest(stage).includes(true))
    }, config)
  })
}

t.test('a topic keeps its own values when the defaults are raised while a broker is down', async t => {
  await onStage(1, stage => {
    const broker = fill(stage)
    alter(stage, topic, { 'retention.ms': `${retentionMs}`, 'min.insync.replicas': '1' })
    broker.kill()
    alter(stage, '', raised)
    stage.run(30_000)
    t.equal(write(stage, 10), ErrorCode.NONE)
    broker.start()
    stage.until('the messages have expired', () => !haveOldest(stage).includes(true))
  }, config)
})

t.test('a full broker that reaches no controller frees its disk after ten minutes', async t => {
  await onStage(1, stage => {
    fillDisk(stage, fill(stage))
    setLinks(stage, 'cut')
    stage.run(9 * 60_000)
    t.same(haveOldest(stage), [false, false, true])
    stage.run(4 * 60_000)
    t.same(haveOldest(stage), [false, false, false])
  }, config)
})
