/**
 * Spark copies a topic with each of its two Kafka sources. Both plan a batch as a range of offsets up to the end offset,
 * and then expect to read that range. Both write at least once, so they are killed only after saving their progress.
 */
import assert from 'node:assert/strict'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { Copies } from './copies.ts'
import { changeIdleLeaders } from './idle-changes.ts'
import { type JavaProgram, type Properties, startJava } from './java.ts'
import { compileProgram } from './libraries.ts'
import { hasNoLag } from './offsets.ts'
import type { Program } from './program.ts'
import type { Rig } from './rig.ts'

/** The packages of the JDK that Spark reaches into, which spark-submit would open. */
const openedPackages = ['java.lang', 'java.lang.invoke', 'java.net', 'java.nio', 'java.util', 'sun.nio.ch']

/** The query keeps `failOnDataLoss` on, and saves its progress in a checkpoint folder. */
export async function sparkStructured (rig: Rig): Promise<string> {
  return await copy(rig, { main: 'SparkStructuredCopier' }, async () => await savesCheckpoint(rig))
}

export async function savesCheckpoint (rig: Rig): Promise<void> {
  const batchesIn = async (log: string): Promise<string[]> =>
    (await readdir(join(rig.folder, 'checkpoint', log))).filter(name => /^\d+$/.test(name))
  await rig.eventually(async () => assert.deepEqual(await batchesIn('commits'), await batchesIn('offsets')))
}

/** The stream has the setting that the guide names, and saves its progress in a consumer group. */
export async function sparkDStream (rig: Rig): Promise<string> {
  return await copy(rig, { main: 'SparkDStreamCopier', example: 'spark-dstream.properties' }, async () => {
    await hasNoLag(rig, 'copier', ['numbers'])
  })
}

/** @param login  the properties of Kafka's client, which only the structured copier takes */
export async function startSpark (
  rig: Rig,
  program: Pick<JavaProgram, 'main' | 'example'>,
  brokers: string,
  login: Properties = {}
): Promise<Program> {
  const classes = await compileProgram(join(import.meta.dirname, 'java', `${program.main}.java`), 'spark')
  return await startJava(rig, {
    ...program,
    name: 'spark',
    classes,
    libraries: 'spark',
    flags: ['-Xmx1g', ...openedPackages.map(name => `--add-opens=java.base/${name}=ALL-UNNAMED`)],
    env: { SPARK_LOCAL_IP: '127.0.0.1' },
    overrides: {
      'spark.copier.brokers': brokers,
      ...Object.fromEntries(Object.entries(login).map(([name, value]) => [`kafka.${name}`, value])),
      'spark.app.name': 'copier',
      'spark.master': 'local[2]',
      'spark.driver.host': '127.0.0.1',
      'spark.ui.enabled': 'false'
    }
  })
}

async function copy (
  rig: Rig,
  program: Pick<JavaProgram, 'main' | 'example'>,
  savesProgress: () => Promise<void>
): Promise<string> {
  const copies = await Copies.open(rig, 'exactly-once')
  const driver = await startSpark(rig, program, rig.brokers)
  const changes = await changeIdleLeaders(rig, {
    topic: 'numbers',
    async work () {
      await copies.send()
      await copies.areComplete()
      await savesProgress()
    },
    async restart () {
      await driver.restart('SIGKILL')
      await driver.prints('waiting for messages')
    }
  })
  return `${copies.summary}, through ${changes}`
}
