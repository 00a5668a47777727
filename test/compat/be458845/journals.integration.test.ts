/** Today's broker and be458845 replay each other's journals, after a kill that follows a burst. */
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { projectRoot } from '../../../bench/harness.ts'
import { thisMachine } from '../../../src/broker/main/sizing.ts'
import { burstFactor } from '../../../src/broker/reactor/thread-budgets.ts'
import { recordsOf, saltOf, ticketsOf } from '../../../src/log/journal/journal-format.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { RawClient } from '../../broker/raw-client.ts'
import { batchOf, createTopic, fetchFrom, partitionsOf, readAll } from '../../broker/requests.ts'
import { BrokerProcess } from '../../crash/broker-process.ts'
import { until } from '../../until.ts'
import { openRelease, withoutRelease } from './release.ts'

t.setTimeout(600_000)

const mib = 2 ** 20
const partitions = [...Array(20).keys()]
const skip = withoutRelease || (burstFactor({ ...thisMachine(), threads: 1 }) < 3 && 'journals need more memory to grow')

/**
 * A kill leaves unsynced writes in the page cache, so this erases from the segments all that the journal holds.
 * @returns the bytes of each record's groups
 */
function eraseJournaled (dataDir: string): number[] {
  const records = globSync(join(dataDir, 'meta/journal-*')).flatMap(path => {
    const [, id, index] = basename(path).split('-')
    return [...recordsOf(readFileSync(path), saltOf(id!), Number(index))].map(({ groups }) => groups)
  })
  for (const ticket of globSync(join(dataDir, 'topics/*/*.ticket'))) {
    const { number } = ticketsOf([basename(ticket)])[0]!
    const path = ticket.replace(/-\w+-\d+\.ticket$/, '.log')
    const segment = readFileSync(path)
    for (const { ticketNumber, position, bytes } of records.flat()) {
      if (ticketNumber === number) segment.fill(0, position, position + bytes)
    }
    writeFileSync(path, segment)
  }
  return records.map(groups => groups.reduce((sum, { bytes }) => sum + bytes, 0))
}

t.test('each version restores what only a journal holds', { skip }, async t => {
  const dataDir = t.testdir()
  const { root: release, level } = openRelease()
  // The level stays as it does during an upgrade. The release would refuse a higher one.
  const keepLevel = ['--import', import.meta.resolve(`../../cluster/first-level.ts?max=${level}`)]
  const start = async (root: string): Promise<[BrokerProcess, RawClient]> => {
    const flags = ['--threads', '1', '--jobs-port', '0']
    const broker = await BrokerProcess.start({ dataDir, root, flags, nodeFlags: root === release ? [] : keepLevel })
    return [broker, await RawClient.connect(broker.address)]
  }
  let [broker, client] = await start(release)
  try {
    for (const [turn, reader] of [projectRoot, projectRoot, release].entries()) {
      const topic = `burst-${turn}`
      const values: string[] = []
      const write = async (bytes: number): Promise<void> => {
        values.push(String(values.length).padEnd(bytes, 'x'))
        const batches = partitions.map(index => ({ index, records: batchOf([`${index} ${values.at(-1)}`]) }))
        const topics = [{ name: topic, partitions: batches }]
        await client.call(apis.produce, 9, { acks: -1, timeoutMs: 60_000, topics })
      }
      const isOpen = async (): Promise<boolean> =>
        partitionsOf(await fetchFrom(client, partitions.map(partition => ({ topic, partition, bytes: 1 }))))
          .values().every(({ errorCode }) => errorCode === 0)
      const hasGrown = (): boolean =>
        globSync(join(dataDir, 'meta/journal-*')).some(path => statSync(path).size > 20 * mib)

      await until(() => globSync(join(dataDir, 'meta/journal-*')).length === 0, 'the replayed journal is deleted')
      await createTopic(client, topic, partitions.length)
      await until(isOpen)
      await until(async () => {
        await write(10)
        return globSync(join(dataDir, 'topics/*/*.ticket')).length === partitions.length
      }, 'all logs use the journal')
      for (let i = 0; i < 3; i++) await write(50_000)
      const burstsMax = turn > 0 ? 30 : 0
      for (let i = 0; i < burstsMax && !hasGrown(); i++) await write(150_000)
      await broker.kill()
      t.ok(Math.max(...eraseJournaled(dataDir)) > (turn > 0 ? mib : 50_000), 'the largest record')
      t.equal(hasGrown(), turn > 0, 'a file has grown beyond the piece that replay reads at once')
      ;[broker, client] = await start(reader)
      await until(isOpen)
      for (const partition of partitions) {
        const read = (await readAll(client, topic, partition)).map(({ value }) => value)
        t.ok(read.join() === values.map(value => `${partition} ${value}`).join(), `${topic}/${partition} is whole`)
      }
    }
  } finally {
    await broker.kill()
  }
})
