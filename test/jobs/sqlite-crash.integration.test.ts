/**
 * Processes that share a SQLite file are killed while they work. No acknowledged job is lost, and none is given to two
 * workers.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t from 'tap'
import { systemClock } from '../../src/base/clock.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'
import { firstSeed } from '../support/seeds.ts'
import { claim } from './kit.ts'

const processes = 3
const kills = 12
const linesMax = 150

t.test('kill -9', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const random = seededRandom(firstSeed)
  const said: Record<string, number[]> = { put: [], got: [], deleting: [], deleted: [] }

  /** Runs the program until it has said so many lines. */
  async function runAndKill (lines: number): Promise<void> {
    const child = spawn(process.execPath, [
      '--disable-warning=ExperimentalWarning',
      join(import.meta.dirname, 'crash-program.ts'),
      path
    ], { stdio: ['ignore', 'pipe', 'inherit'], env: { ...process.env, NODE_OPTIONS: '' } })
    t.teardown(() => {
      child.kill('SIGKILL')
    })
    let left = lines
    const closed = once(child, 'close')
    for await (const line of createInterface({ input: child.stdout })) {
      const [word, id] = line.split(' ') as [string, string]
      said[word]!.push(Number(id))
      if (--left === 0) child.kill('SIGKILL')
    }
    t.strictSame(await closed, [null, 'SIGKILL'])
  }

  await Promise.all(Array.from({ length: processes }, async () => {
    for (let kill = 0; kill < kills / processes; kill++) await runAndKill(1 + Math.floor(random.next() * linesMax))
  }))

  t.ok(said.deleted!.length > 0 && said.put!.length > said.deleted!.length)
  t.equal(new Set(said.got).size, said.got!.length, 'no job was given out twice before its TTR was over')
  const inTwoHours = { ...systemClock, wallMs: () => systemClock.wallMs() + 7_200_000 }
  const storage = new SQLiteStorage({ path, clock: inTwoHours })
  await storage.open()
  const left = new Set((await claim(storage, ['work'], 100_000)).map(job => job.id))
  const deleting = new Set(said.deleting)
  t.same(said.put!.filter(id => !left.has(id) && !deleting.has(id)), [], 'nothing that was acknowledged is lost')
  t.same(said.deleted!.filter(id => left.has(id)), [], 'nothing that was deleted comes back')
  await storage.close()
})
