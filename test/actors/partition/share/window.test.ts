/** Compares the window and its saves with a plain list of records, under random changes. */
import assert from 'node:assert/strict'
import t from 'tap'
import { noKey } from '../../../../src/actors/partition/share/key-chains.ts'
import { finished, type RecordState, undelivered } from '../../../../src/actors/partition/share/record-state.ts'
import { lowerBound, noSlot, SlotSet } from '../../../../src/actors/partition/share/slots.ts'
import { decodeState, encodeState, windowOf } from '../../../../src/actors/partition/share/saved-state.ts'
import { Window } from '../../../../src/actors/partition/share/window.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { firstSeed, testSeeds } from '../../../support/seeds.ts'
import { range } from './kit.ts'

interface Plain {
  readonly offset: number
  readonly key: number
  state: RecordState
  isScanned: boolean
}

const states: readonly RecordState[] = [
  { ...undelivered, deliveryCount: 2, memberId: 'a', until: 500 },
  { ...undelivered, deliveryCount: 300, memberId: 'b', until: 30_000, lockExpiries: 2 },
  { ...undelivered, deliveryCount: 2, until: 7 },
  { ...undelivered, deliveryCount: 1 }
]
const nothing = new Uint8Array(0)
const textOf = (offset: number, { deliveryCount, lockExpiries, memberId, until }: RecordState): string =>
  [offset, deliveryCount, lockExpiries, memberId, until].join()

class Trial {
  #window = new Window(2 ** 33, new Map())
  #records: Plain[] = []
  #whole: Uint8Array = nothing
  #changedEnd = 0
  readonly #below: (end: number) => number
  readonly #keyCount: number

  constructor (seed: number) {
    const random = seededRandom(seed)
    this.#below = end => Math.floor(random.next() * end)
    this.#keyCount = [1, 7, 500][seed % 3]!
  }

  step (isGrowing: boolean): void {
    for (let left = this.#below(isGrowing ? 20 : 4); left > 0; left--) this.#scan()
    for (let left = this.#below(isGrowing ? 10 : 30); left > 0; left--) this.#change()
    if (this.#below(10) === 0) this.#window.shrink()
    this.#window.checkInvariants()
    this.#checkAvailable()
    if (this.#below(2) === 0) this.#save()
  }

  #scan (): void {
    const window = this.#window
    let record = this.#records.find(({ isScanned }) => !isScanned)
    if (record === undefined) {
      if (this.#below(8) === 0) return window.skipTo(window.end + 2 ** this.#below(36))
      // Keys that differ only in their high bits collide in the table.
      const key = this.#below(10) === 0 ? noKey : this.#below(this.#keyCount) * 2 ** 16 + this.#below(2)
      this.#records.push(record = { offset: window.end, key, state: undelivered, isScanned: false })
    }
    assert.equal(window.scanOffset, record.offset)
    record.isScanned = true
    window.add(record.key)
  }

  #change (): void {
    const index = this.#below(this.#records.length / (1 + this.#below(4)))
    const record = this.#records[index]
    if (record === undefined) return
    record.state = states[this.#below(10)] ?? finished
    this.#changedEnd = Math.max(this.#changedEnd, record.offset + 1)
    this.#window.set(this.#window.slotFrom(record.offset), record.state)
    if (record.state === finished) this.#records.splice(index, 1)
  }

  #checkAvailable (): void {
    const window = this.#window
    const seen = new Set<number>()
    const heads = this.#records.filter(({ key }) => key === noKey || (!seen.has(key) && seen.add(key)))
    const found = []
    for (let slot = -1; (slot = window.available.next(slot + 1)) >= 0;) found.push(window.offsetAt(slot))
    assert.deepEqual(found, heads.filter(one => one.isScanned && one.state.until === 0).map(one => one.offset))
    assert.deepEqual(
      [window.available.count, window.count, window.start],
      [found.length, this.#records.length, this.#records[0]?.offset ?? window.end]
    )
  }

  /** Checks what a new leader would get, and sometimes continues as that leader. */
  #save (): void {
    const window = this.#window
    const isWhole = window.trackedEnd < 0 || this.#below(6) === 0
    const bytes = encodeState(window, isWhole, 3, 0)
    if (isWhole) {
      this.#whole = bytes
      window.trackChanges()
    }
    const saved = decodeState(this.#whole, isWhole ? nothing : bytes, 0)
    const covered = this.#records.filter(({ offset }) => offset < saved.end)
    assert(saved.end >= this.#changedEnd && saved.end <= window.end)
    assert.equal(
      Array.from(saved.records, entry => textOf(...entry)).join(' '),
      covered.map(({ offset, state }) => textOf(offset, state)).join(' ')
    )
    assert.equal(window.finishedCount, saved.end - window.start - covered.length)
    if (this.#below(25) > 0) return
    this.#window = windowOf(saved, Infinity, state => state)
    this.#records = covered.map(record => ({ ...record, isScanned: false }))
  }
}

t.test('a window offers and saves the same records as a plain list', async t => {
  for (const seed of testSeeds(6)) {
    const trial = new Trial(seed)
    t.doesNotThrow(() => {
      for (let step = 0; step < 400; step++) trial.step(step % 100 < 60)
    }, `seed ${seed}`)
  }
})

t.test('a set of slots and a search of offsets agree with plain arrays', async t => {
  const random = seededRandom(firstSeed)
  for (const density of [0.1, 0.5, 0.98]) {
    const slots = range(0, 128).filter(() => random.next() < density)
    const set = new SlotSet(128)
    for (const slot of slots) set.put(slot, true)
    const searches = range(0, 128).map(slot => {
      const runLength = Math.min(70, range(slot, 129).findIndex(other => !slots.includes(other)))
      const index = slots.filter(other => other < slot).length
      const found = [
        set.next(slot),
        set.runLength(slot, 70),
        lowerBound(Float64Array.from(slots), slot, 0, slots.length)
      ]
      return [found, [slots[index] ?? noSlot, runLength, index]]
    })
    t.same(searches.map(([found]) => found).join(' '), searches.map(([, expected]) => expected).join(' '))
    const variants = [slots, slots.slice(1), slots.slice(0, -1), slots.map(slot => slot + 1)]
    t.same(variants.map(other => set.equals(other)), [true, false, false, false])
  }
})

t.test('the columns of a window grow with its slots, and shrink once they are four times too large', async t => {
  const window = new Window(0, new Map())
  const bytesWith = (count: number): number => {
    while (window.count < count) window.add(noKey)
    while (window.count > count) window.set(window.firstSlot, finished)
    window.shrink()
    return window.bytes
  }
  t.same([64, 65, 256, 43, 42].map(bytesWith), [64, 128, 256, 256, 64].map(slots => 40 * slots))
  window.park([window.firstSlot])
  t.equal(window.bytes, 40 * 64 + 220)
})
