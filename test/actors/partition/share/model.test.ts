/** Compares a leader with a plain list of records, under random requests, moves and new leaders. */
import assert from 'node:assert/strict'
import t from 'tap'
import { seededRandom } from '../../../../src/base/prng.ts'
import { batchHeaderBytes, recordCountOf, validateStoredBatch } from '../../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../../src/protocol/record/records.ts'
import { splitBatches } from '../../../storage/log/kit.ts'
import { testSeeds } from '../../../support/seeds.ts'
import { batchesOf, Leader, lowerLimits, offsetsOf } from './kit.ts'

interface Plain {
  readonly offset: number
  readonly key: string
  deliveryCount: number
  holder: string | undefined
}

class Trial {
  readonly leader: Leader
  /** The unfinished records, also those that are not appended yet. */
  records: Plain[]
  readonly #batches: string[]
  readonly #below: (end: number) => number

  constructor (seed: number, order: 'key' | 'none') {
    const random = seededRandom(seed)
    const below = this.#below = end => Math.floor(random.next() * end)
    let keys = ''
    while (keys.length < 400) {
      const key = String.fromCharCode(0x100 + below([2, 10, 200][seed % 3]!))
      keys += key.repeat(1 + below([1, 8, 90][below(3)]!)) + ['', '', '-', '..-'][below(4)]
    }
    this.records = Array.from(keys, (key, offset) => ({ offset, key, deliveryCount: 0, holder: undefined }))
      .filter(({ key }) => key !== '.')
    this.#batches = batchesOf(keys, 15)
    this.leader = new Leader(order, { lockMs: 600_000, backoffMs: 5, deliveryLimit: 0, inheritsLocks: true })
  }

  step (): void {
    const { leader } = this
    if (this.#below(4) === 0) leader.append(...this.#batches.splice(0, 2))
    if (this.#below(40) === 0) leader.changeLeader()
    else if (this.#below(10) === 0) leader.move()
    leader.isInMemory = this.#below(4) === 0
    this.#acquire(`member-${this.#below(2)}`, 1 + this.#below(30), [0, 200, 1 << 20][this.#below(3)]!)
    const held = this.records.filter(({ holder }) => holder !== undefined)
    assert.equal(leader.describe().lockCount, held.length)
    for (const record of held.splice(this.#below(held.length), 5)) this.#acknowledge(record)
    if (this.#below(3) === 0) this.#skip(this.#below(leader.visible.visibleEnd + 1))
    leader.pass(this.#below(4))
  }

  #acquire (memberId: string, recordsMax: number, bytesMax: number): void {
    const reply = this.#await(this.leader.acquire(memberId, recordsMax, bytesMax))
    const offsets = offsetsOf(reply)
    assert(offsets.length <= recordsMax && (offsets.length <= 1 || reply.records.length <= bytesMax))
    const expected = offsets.map(offset => {
      const record = this.records.find(other => other.offset === offset)!
      assert(record.holder === undefined && this.#headOf(record) === record)
      const at = reply.ranges.findLastIndex((first: number, at: number) => at % 3 === 0 && first <= offset)
      assert.equal(reply.ranges[at + 2], ++record.deliveryCount)
      record.holder = memberId
      return `${offset} ${record.key} value`
    })
    assert.deepEqual(splitBatches(reply.records).flatMap(textsOf), expected)
  }

  #acknowledge (record: Plain): void {
    const type = (['release', 'giveBack', 'reject'] as const)[this.#below(15)] ?? 'accept'
    assert.equal(this.#await(this.leader.acknowledge(record.holder!, type, [record.offset])).errorCode, 0)
    record.holder = undefined
    if (type === 'giveBack') record.deliveryCount--
    else if (type !== 'release') this.records = this.records.filter(other => other !== record)
    const { startOffset, finishedCount } = this.leader.saves.at(-1)!
    assert(startOffset <= (this.records[0]?.offset ?? Infinity), 'a save keeps every unfinished record')
    const { visibleEnd } = this.leader.visible
    const lag = this.records.filter(({ offset }) => offset < visibleEnd).length
    // The offsets of removed records count until the progress has passed them.
    const removed = this.leader.batches.reduce((count, batch) => count - recordCountOf(batch, 0), visibleEnd)
    const reported = visibleEnd - startOffset - finishedCount
    assert(reported >= lag && reported <= lag + removed, `a lag of ${lag} is reported as ${reported}`)
  }

  #skip (offset: number): void {
    const { refusal, headOffset } = this.#await(this.leader.skip(offset))
    const record = this.records.find(other => other.offset === offset)
    if (offset >= this.leader.visible.visibleEnd) assert.equal(refusal, 'beyond-end')
    else if (refusal === 'not-reached') assert.notEqual(record, this.records[0])
    else if (record === undefined) assert.equal(refusal, 'finished')
    else if (this.#headOf(record) !== record) {
      assert.deepEqual([refusal, headOffset], ['not-first', this.#headOf(record).offset])
    } else {
      assert.equal(refusal, null)
      this.records = this.records.filter(other => other !== record)
    }
  }

  #headOf (record: Plain): Plain {
    const waits = this.leader.settings.isOrdered && record.key !== '-'
    return waits ? this.records.find(({ key }) => key === record.key)! : record
  }

  #await (reply: Record<string, any>): Record<string, any> {
    for (let ms = 0; reply.kind === undefined; ms++) {
      assert(ms < 1000, 'a request is served')
      this.leader.pass(1)
    }
    return reply
  }
}

function textsOf ({ bytes, base }: { bytes: Uint8Array, base: number }): string[] {
  assert.equal(validateStoredBatch(bytes, 0, bytes.length), 0)
  return Array.from(
    readRecords(bytes.subarray(batchHeaderBytes), recordCountOf(bytes, 0)),
    ({ offsetDelta, key, value }) => `${base + offsetDelta} ${Buffer.from(key ?? '-')} ${Buffer.from(value!)}`
  )
}

for (const [order, seedCount] of [['key', 6], ['none', 2]] as const) {
  for (const seed of testSeeds(seedCount)) {
    t.test(`order ${order}, seed ${seed}: each record arrives intact, in its turn, and until it is finished`, async t => {
      lowerLimits(t, { windowMax: 40, parkAfterMs: 0, cacheBytesMax: 30_000 })
      const trial = new Trial(seed, order)
      for (let step = 0; step < 10_000 && trial.records.length > 0; step++) trial.step()
      t.same(trial.records, [])
      t.equal(trial.leader.saves.some(({ bytes }) => Buffer.from(bytes).includes('parked')), order === 'key')
    })
  }
}
