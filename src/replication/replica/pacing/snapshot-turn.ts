/**
 * Makes the snapshots of large states take turns at the broker's memory. Under an even load, all coordinators want
 * theirs in the same second, and each takes a multiple of its state while it is encoded.
 */
import {
  type Allocation,
  type MemoryBudget,
  roomBytesMin,
  type WaitingAllocation
} from '../../../runtime/memory-budget.ts'

const allocationBytesMin = 2 ** 20
const copies = 4
const owner = {}
/** An encoded snapshot shows in the measurement. This much keeps the next large one out, and lets clients allocate. */
const encodedBytesMax = roomBytesMin * 9 / 16
/** A waiting allocation holds up those of clients, so a snapshot first looks for a gap this many times. */
export const triesMax = 60

export class SnapshotTurn {
  readonly #memory: MemoryBudget
  readonly #stateBytes: () => number
  #allocation: Allocation | undefined
  #waiting: WaitingAllocation | undefined
  #isWanted = false
  #isEncoded = false
  #tries = 0

  constructor (memory: MemoryBudget, stateBytes: () => number) {
    this.#memory = memory
    this.#stateBytes = stateBytes
  }

  /** Whether a snapshot may be encoded now. If not, ask again in the next step. */
  take (): boolean {
    const stateBytes = this.#stateBytes()
    if (stateBytes < allocationBytesMin) return true
    if (this.#isEncoded && !this.#isWanted) this.close()
    this.#isWanted = true
    this.#memory.measure()
    if (this.#waiting === undefined) this.#allocation ??= this.#memory.tryAllocate(copies * stateBytes, 'other', owner)
    this.#isEncoded = this.#allocation !== undefined
    if (this.#isEncoded || ++this.#tries < triesMax) return this.#isEncoded
    this.#waiting ??= this.#memory.allocate(copies * stateBytes, 'other', owner, allocation => {
      this.#allocation = allocation
    })
    return false
  }

  /** Ends a step, and returns whether another must follow. The turn ends with the first step that does not want it. */
  endStep (): boolean {
    const wasWanted = this.#isWanted
    this.#isWanted = false
    if (!wasWanted) this.close()
    else if (this.#isEncoded) this.#allocation!.resize(Math.min(this.#allocation!.bytes, encodedBytesMax))
    return wasWanted
  }

  close (): void {
    this.#waiting?.cancel()
    this.#allocation?.release()
    this.#waiting = this.#allocation = undefined
    this.#isEncoded = false
    this.#tries = 0
  }
}
