/** Tests how a start treats terms and votes that the previous process had not made durable. */
import t from 'tap'
import type { Term } from '../../src/base/domain/ids.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { HardStateStore } from '../../src/disk/hard-state-store.ts'
import { type DiskOperation, FaultyDisk } from './faulty-disk.ts'

// A busy machine is no failure.
t.setTimeout(600_000)

const seeds = 50

/** A process that is killed while its vote in term 5 is on its way: the operation `held` never ends. */
async function killedWhile (held: DiskOperation, seed: number): Promise<FaultyDisk> {
  const disk = new FaultyDisk({
    random: seededRandom(seed),
    schedule: (delayMs, work) => {
      if (delayMs === 0) queueMicrotask(work)
    }
  })
  const store = await HardStateStore.open(disk, '/meta')
  const save = (term: number): Promise<Error | undefined> =>
    new Promise(resolve => {
      store.save('g-0', { term: term as Term, vote: 7 }, resolve)
    })
  await save(4)
  if (held === 'sync-folder') {
    // After a failure the file is replaced by a new one: its name is what may be lost.
    disk.fault = operation => operation === 'write' ? 'EIO' : undefined
    await save(5)
    disk.fault = undefined
  }
  disk.delayMs = operation => operation === held ? 1 : 0
  save(5).catch(() => {})
  for (let i = 0; i < 100; i++) await undefined
  const after = disk.kill()
  after.delayMs = () => 0
  return after
}

for (const held of ['sync', 'sync-folder'] as const) {
  t.test(`a vote that a start has found outlives a loss of power, though its ${held} never ended: this broker answers with it`, async t => {
    let found = 0
    for (let seed = 1; seed <= seeds; seed++) {
      const disk = await killedWhile(held, seed)
      const seen = (await HardStateStore.open(disk, '/meta')).get('g-0')
      if (seen?.term !== 5) continue
      found++
      t.same((await HardStateStore.open(disk.crash(), '/meta')).get('g-0'), seen, `seed ${seed}`)
    }
    t.ok(found > 0, `it was found ${found} times`)
  })
}
