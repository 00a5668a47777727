/** Where a log that cannot be opened ends. Too low an answer would let its replica elect a leader that lacks entries. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { type DamagedEnd, endOfDamaged } from '../../../src/storage/log/recovery/damaged-end.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, LogHost } from './kit.ts'

const directory = '/data/topics/t-0'
const path = segmentPath(directory, 0 as Offset, 'log')
const batch = batchOf(2, 100)
const at = (index: number): number => index * batch.length

/** Kills a log with five batches of term 3, of which the checkpoint knows three. */
async function endAfter (damage: (disk: FaultyDisk) => unknown, flush: 'always' | 'os' = 'always') {
  const running = new FaultyDisk({ random: seededRandom(1) })
  const host = await LogHost.open({ directory, disk: running, config: { flush } })
  for (let count = 1; count <= 5; count++) {
    host.append(batch, 3)
    await host.flush()
    if (count === 3) host.log.checkpoint(host)
    await host.rest()
  }
  const disk = running.kill()
  await damage(disk)
  return await endOfDamaged(disk, directory)
}

const whole = { endOffset: 10, lastTerm: 3 }
const withoutTerm = { ...whole, lastTerm: undefined }
const cases: Record<string, [(disk: FaultyDisk) => unknown, Record<keyof DamagedEnd, unknown> | undefined]> = {
  'a bit flips before the checkpoint': [disk => disk.flip(path, at(2) + 70), whole],
  'a bit flips after the checkpoint': [disk => disk.flip(path, at(3) + 70), whole],
  'the offset of the last batch changes': [disk => disk.flip(path, at(4) + 7), whole],
  'the term of the last batch changes': [disk => disk.flip(path, at(4) + 15), withoutTerm],
  'the list of terms is lost': [disk => disk.remove(`${directory}/leader-epochs`), withoutTerm],
  'the last batch changes': [disk => disk.flip(path, at(4) + 70), { endOffset: 9, lastTerm: undefined }],
  'the last two batches change': [disk => [3, 4].map(index => disk.flip(path, at(index) + 70)), undefined],
  'zeros replace the end': [disk => disk.overwrite(path, at(2), new Uint8Array(at(3))), undefined],
  'the file is cut short': [disk => disk.poke(path, disk.peek(path).subarray(0, at(3) - 1)), undefined],
  'the file is lost': [disk => disk.remove(path), undefined],
  'the checkpoint is lost': [disk => disk.remove(`${directory}/checkpoint`), undefined],
  'a journal may hold more': [
    disk => disk.poke(`${directory}/${'0'.repeat(20)}-${'0'.repeat(20)}-1.ticket`, batch),
    undefined
  ]
}
for (const [name, [damage, end]] of Object.entries(cases)) {
  t.test(name, async t => t.strictSame(await endAfter(damage), end))
}

t.test('writes were acknowledged without a sync', async t => t.equal(await endAfter(() => {}, 'os'), undefined))
