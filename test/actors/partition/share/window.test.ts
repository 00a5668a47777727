/** Compares the window and its saves with a plain list of records, under random changes. */
import assert from 'node:assert/strict'
import t from 'tap'
import { noKey } from '../../../../src/actors/partition/share/key-chains.ts'
import { finished, type RecordState, undelivered } from '../../../../src/actors/partition/share/record-state.ts'
import { clippedState, decodeState, encodeState, windowOf } from '../../../../src/actors/partition/share/saved-state.ts'
import { Window } from '../../../../src/actors/partition/share/window.ts'
import { seededRandom } from '../../../../src/base/prng.ts'

interface Plain {
  readonly offset: number
  readonly key: number
  state: RecordState
  isScanned: boolean
}

const states: readonly RecordState[] = [
  { ...undelivered, deliveryCount: 1, memberId: 'a', until: 500 },
  { ...undelivered, deliveryCount: 300, memberId: 'b', until: 30_000, lapses: 2 },
  { ...undelivered, deliveryCount: 2, until: 7 },
  { ...undelivered, deliveryCount: 1 }
]
const nothing = new Uint8Array(0)
const textOf = (offset: number, { deliveryCount, lapses, memberId, until }: RecordState): string =>
  [offset, deliveryCount, lapses, memberId, until].join()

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
    this.#window.set(this.#window.rowFrom(record.offset), record.state)
    if (record.state === finished) this.#records.splice(index, 1)
  }

  #checkAvailable (): void {
    const window = this.#window
    const seen = new Set<number>()
    const heads = this.#records.filter(({ key }) => key === noKey || (!seen.has(key) && seen.add(key)))
    const found = []
    for (let row = -1; (row = window.available.next(row + 1)) >= 0;) found.push(window.offsetAt(row))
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
  for (let seed = 0; seed < 30; seed++) {
    const trial = new Trial(seed)
    t.doesNotThrow(() => {
      for (let step = 0; step < 400; step++) trial.step(step % 100 < 60)
    }, `seed ${seed}`)
  }
})

t.test('a restored state keeps its term, unless the restored log has not reached it', async t => {
  const none = new Uint8Array(0)
  const whole = encodeState(new Window(100, new Map()), true, 3, 0)
  t.match(decodeState(clippedState(whole, none, 200, 4).bytes, none, 0), { end: 100, term: 3 })
  t.match(decodeState(clippedState(whole, none, 50, 2).bytes, none, 0), { end: 50, term: 2 })
})
