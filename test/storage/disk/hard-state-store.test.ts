/** Tests how a start treats terms and votes that the previous process had not made durable, or that are damaged. */
import t from 'tap'
import type { Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { replaceWhole } from '../../../src/storage/disk/checked-file.ts'
import { HardStateStore, readVotedGroups } from '../../../src/storage/disk/hard-state-store.ts'
import { type DiskOperation, FaultyDisk } from './faulty-disk.ts'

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

const path = '/meta/hard-state'

async function vote (store: HardStateStore, group: string, term: number): Promise<void> {
  await new Promise(resolve => store.save(group, { term: term as Term, vote: 7 }, resolve))
}

/** Saves terms 1 to 4 for groups a, b, a and c, changes the file, and opens it again. */
async function reopened (change: (bytes: Buffer) => Uint8Array) {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const first = await HardStateStore.open(disk, '/meta')
  for (const [index, group] of [...'abac'].entries()) await vote(first, group, index + 1)
  await first.close()
  await replaceWhole(disk, path, [change(Buffer.from(disk.peek(path)))])
  const store = await HardStateStore.open(disk, '/meta')
  return { disk, store, terms: [...'abc'].map(group => store.get(group)?.term) }
}

t.test('no damaged byte costs a vote', async t => {
  const { length } = (await reopened(bytes => bytes)).disk.peek(path)
  const found = new Set<string>()
  for (let at = 0; at < length; at++) {
    found.add((await reopened(bytes => bytes.with(at, bytes[at]! ^ 0x10))).terms.join())
  }
  t.same([...found], ['3,2,4'])
})

t.test('a destroyed range hides no later vote, and the next save removes it', async t => {
  const { disk, store, terms } = await reopened(bytes => bytes.fill(0, 0, bytes.length / 2))
  t.same(terms, [3, undefined, 4])
  t.same([...(await readVotedGroups(disk, '/meta')).keys()], ['a', 'c'])
  t.ok(store.damagedBytes > 0)
  await vote(store, 'b', 5)
  const again = await HardStateStore.open(disk.crash(), '/meta')
  t.same([again.damagedBytes, again.get('a')?.term, again.get('b')?.term], [0, 3, 5])
})

t.test('an old entry in a torn tail does not take a term back', async t => {
  const { terms } = await reopened(bytes =>
    Buffer.concat([bytes, Buffer.alloc(5), bytes.subarray(0, bytes.length / 4)])
  )
  t.same(terms, [3, 2, 4])
})
