/**
 * Flink copies a topic with its exactly-once sink, whose transaction timeout stays at the default of an hour. It is
 * killed and restored from its newest checkpoint while it is idle, and at the end just after it has written copies.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Copies } from './copies.ts'
import { changeIdleLeaders } from './idle-changes.ts'
import { startJava } from './java.ts'
import { compileProgram } from './libraries.ts'
import { endOffsets, hasNoLag } from './offsets.ts'
import type { Rig } from './rig.ts'

/** Enough checkpoints with messages for pooled transactional ids to pass from one producer to another. */
const calmRounds = 6
const addressSettings = [
  'jobmanager.bind-host',
  'jobmanager.rpc.address',
  'taskmanager.bind-host',
  'taskmanager.host',
  'rest.bind-address',
  'rest.address'
]

/** @param naming  whether the sink takes a new transactional id for each checkpoint, or reuses a few */
export async function flink (rig: Rig, naming: 'INCREMENTING' | 'POOLING'): Promise<string> {
  const classes = await compileProgram(join(import.meta.dirname, 'java', 'FlinkCopier.java'), 'flink')
  const copies = await Copies.open(rig, 'exactly-once')
  const job = await startJava(rig, {
    name: 'flink',
    main: 'FlinkCopier',
    classes,
    libraries: 'flink',
    flags: ['-Xmx768m', '-Dorg.slf4j.simpleLogger.log.org.apache.flink.runtime.checkpoint=info'],
    overrides: {
      'copier.brokers': rig.brokers,
      'copier.naming': naming,
      ...Object.fromEntries(addressSettings.map(name => [name, '127.0.0.1'])),
      'rest.bind-port': 0,
      'web.submit.enable': 'false',
      'parallelism.default': 2,
      'execution.checkpointing.interval': '2s',
      'execution.checkpointing.dir': pathToFileURL(join(rig.folder, 'checkpoints')).href,
      // A job that restarted by itself would conceal its failure.
      'restart-strategy.type': 'none'
    }
  })
  const work = async (): Promise<void> => {
    await copies.send()
    await copies.areComplete()
    await hasNoLag(rig, 'copier', ['numbers'])
  }
  const restart = async (): Promise<void> => {
    await job.restart('SIGKILL')
    await job.prints('Restoring job')
    await job.prints('Completed checkpoint')
  }

  if (naming === 'POOLING') await staysConnected(rig, work)
  const changes = await changeIdleLeaders(rig, { topic: 'numbers', work, restart })

  const ends = await endOffsets(rig, ['copies'])
  await copies.send()
  await rig.eventually(async () => assert.notDeepEqual(await endOffsets(rig, ['copies']), ends))
  await restart()
  await work()
  return `${copies.summary} and lag 0, through ${changes} from checkpoints, and a kill while it wrote`
}

/**
 * A broker closes a connection whose transactional request seems to be delayed, which a pooled id must not cause. The
 * check is repeated because an election on a busy machine can cause it too.
 */
async function staysConnected (rig: Rig, work: () => Promise<void>): Promise<void> {
  const closings = (): string[] =>
    rig.cluster.nodes.flatMap(({ process }) => process!.errors.match(/^.*newer connection.*$/gm) ?? [])
  await rig.eventually(async () => {
    const before = closings()
    for (let round = 0; round < calmRounds; round++) await work()
    assert.deepEqual(closings(), before)
  })
}
