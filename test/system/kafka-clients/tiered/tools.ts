/** Takes a tiered topic through its life with Kafka's tools, and notes what they print. */
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { kafkaTool } from '../../../support/programs/kafka.ts'
import { append, batchOf, offsetAt } from '../../../broker/requests.ts'
import { RawClient } from '../../../support/raw-client.ts'
import { until } from '../../../support/until.ts'
import { javaArguments } from './java.ts'

export const responsesFile = join(import.meta.dirname, 'kafka-responses.json')

const classes: Readonly<Record<string, string>> = {
  topics: kafkaTool.topics,
  configs: kafkaTool.configs,
  'get-offsets': 'org.apache.kafka.tools.GetOffsetShell',
  'delete-records': 'org.apache.kafka.tools.DeleteRecordsCommand',
  'log-dirs': 'org.apache.kafka.tools.LogDirsCommand'
}
const on = 'remote.storage.enable=true'
const firstMs = 1_700_000_000_000
const [earliest, earliestLocal, latestTiered] = [-2, -4, -5]
/** Each batch fills a segment. */
const batchBytes = 700_000

const creations = [
  on,
  'remote.storage.enable=TRUE',
  'local.retention.ms=9 retention.ms=5 remote.log.copy.disable=true',
  ...[
    'cleanup.policy=compact',
    'cleanup.policy=compact,delete',
    'local.retention.ms=-1',
    'local.retention.ms=0',
    'local.retention.ms=604800000',
    'local.retention.ms=604800001',
    'local.retention.ms=-1 retention.ms=-1',
    'local.retention.bytes=-1',
    'local.retention.bytes=-1 retention.bytes=5',
    'local.retention.bytes=6 retention.bytes=5',
    'local.retention.bytes=6 retention.bytes=-7',
    'remote.log.copy.disable=true',
    'remote.log.copy.disable=true local.retention.ms=5',
    'remote.log.copy.disable=true local.retention.bytes=5',
    'remote.log.copy.disable=true local.retention.bytes=5 retention.bytes=5'
  ].map(settings => `${on} ${settings}`)
]

const alterations = [
  '--topic t0 --add-config remote.log.copy.disable=yes',
  '--topic t0 --add-config local.retention.ms=-3',
  '--topic t0 --add-config local.retention.ms=1h',
  '--topic t0 --add-config remote.storage.enable=false',
  '--topic t0 --add-config cleanup.policy=compact',
  '--topic t0 --add-config cleanup.policy=[]',
  '--topic t0 --delete-config remote.storage.enable',
  '--topic t1 --add-config remote.storage.enable=false,remote.log.delete.on.disable=true,cleanup.policy=compact',
  `--topic t1 --add-config ${on}`,
  `--topic t2 --add-config ${on}`,
  '--broker-defaults --add-config log.local.retention.ms=604800001'
]

/** Leaves out the wording of errors, ids and paths, and counts sizes in batches. */
function essence (output: string): string {
  const error = /common\.errors\.(\w+)/.exec(output)?.[1]
  const size = /"size":(\d+)/.exec(output)?.[1]
  if (size !== undefined) return `batches on disk: ${Math.round(Number(size) / batchBytes)}`
  return error ?? output.replace(/TopicId: \S+/, '')
    .replace(/(?<=Configs: )\S+/, list => list.split(',').filter(one => !one.startsWith('min.insync')).sort().join())
    .replaceAll(/\s+/g, ' ').trim()
}

/** Returns the output of each command. The broker must be new, and check its retention often. */
export async function toolResponses (address: string, folder: string): Promise<Record<string, string>> {
  const client = await RawClient.connect(address)
  const java = spawn('java', [...await javaArguments(), 'Tools'], { stdio: ['pipe', 'pipe', 'inherit'], cwd: folder })
  const lines = createInterface(java.stdout)[Symbol.asyncIterator]()
  const responses: Record<string, string> = {}
  let stage = 'settings'

  async function run (command: string, keep = /./): Promise<void> {
    const [tool, ...words] = command.split(' ')
    java.stdin.write(`${[classes[tool!], '--bootstrap-server', address, ...words].join('\t')}\n`)
    const output: string[] = []
    for (let line = await lines.next(); !line.done && line.value !== '(end)'; line = await lines.next()) {
      if (keep.test(line.value)) output.push(line.value)
    }
    responses[`${stage}: ${command}`] = essence((tool === 'configs' ? output.sort() : output).join('\n'))
  }
  const create = async (topic: string, settings: string) =>
    await run(`topics --create --topic ${topic} --config ${settings.replaceAll(' ', ' --config ')}`)
  const alter = async (settings: string) => await run(`configs --alter --topic events --add-config ${settings}`)

  /** Waits until the offset of this kind has this value, and then asks for all kinds. */
  async function reach (name: string, kind: number, offset: number, topic = 'events'): Promise<void> {
    stage = name
    await until(async () => (await offsetAt(client, topic, kind, { version: 9 })).offset === offset, name)
    const kinds = ['earliest', 'earliest-local', 'latest-tiered', 'earliest-pending-upload', 'latest', 'max-timestamp']
    for (const time of [...kinds, firstMs + 1]) await run(`get-offsets --topic ${topic} --time ${time}`)
    await run(`log-dirs --describe --topic-list ${topic}`)
  }

  async function deleteBelow (offset: number): Promise<void> {
    const partitions = [{ topic: 'events', partition: 0, offset }]
    writeFileSync(join(folder, `${offset}.json`), JSON.stringify({ version: 1, partitions }))
    await run(`delete-records --offset-json-file ${offset}.json`)
  }

  try {
    for (const [i, settings] of creations.entries()) await create(`t${i}`, settings)
    await reach('empty', earliest, 0, 't0')
    stage = 'settings'
    for (const alteration of alterations) await run(`configs --alter ${alteration}`)
    await create('events', 'segment.bytes=1048576 retention.ms=-1')
    for (const ms of [0, 1, 9, 3, 4]) {
      const batch = batchOf(Array(10).fill('x'.repeat(batchBytes / 10)), { timestamp: firstMs + ms })
      await until(async () => (await append(client, 'events', 0, batch)).errorCode === 0)
    }
    await reach('not tiered', earliest, 0)
    await alter(`${on},remote.log.copy.disable=true`)
    await reach('nothing is uploaded', earliest, 0)
    await alter('remote.log.copy.disable=false')
    await reach('uploaded', latestTiered, 39)
    await alter('local.retention.bytes=1000')
    await reach('only the tail is local', earliestLocal, 40)
    await run('topics --describe --topic events', /Configs/)
    await run('configs --describe --topic events --all', /^ *(remote|local)\./)
    await deleteBelow(15)
    await reach('deleted below 15', earliest, 15)
    await deleteBelow(5)
    await deleteBelow(500)
    await alter('remote.log.copy.disable=true,local.retention.bytes=-2')
    await reach('paused', earliest, 15)
    await alter('remote.storage.enable=false,remote.log.delete.on.disable=true,remote.log.copy.disable=false')
    await reach('turned off', earliest, 40)
    await run('topics --delete --topic events')
    return responses
  } finally {
    java.kill()
    client.close()
  }
}
