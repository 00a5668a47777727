/**
 * Decisions whose entries go through a log: it commits them when the test says so, or never, and another coordinator
 * takes over with what is committed. The successor's table is the one of a replica that has read everything as bytes.
 */
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import type { Decided, StateMachine } from '../../../src/replication/replica/log-entries.ts'
import type { Decisions } from '../../../src/replication/replica/state-machine.ts'
import type { Outbox } from '../../../src/runtime/actor.ts'

/** A read is a decision without entries. */
interface Decision<Entry> {
  readonly entries: readonly Entry[]
  readonly decided: Decided
}

export class TestLog<Entry, Machine extends StateMachine<Entry>> implements Decisions<Entry> {
  pending: Array<Decision<Entry>> = []
  readonly entries: Entry[] = []
  table: Machine
  replica: Machine
  readonly #make: () => Machine

  constructor (make: () => Machine) {
    this.#make = make
    this.table = make()
    this.replica = make()
  }

  decide (entries: readonly Entry[], decided: Decided): void {
    this.pending.push({ entries, decided })
  }
  read (decided: Decided): void {
    this.pending.push({ entries: [], decided })
  }

  apply (entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.table.apply(entry)
      this.replica.apply(decode(encode(entry)))
      this.entries.push(entry)
    }
  }

  commitOne (out: Outbox): void {
    const { entries, decided } = this.pending.shift()!
    this.apply(entries)
    decided(true, out)
  }

  /** The lead is lost: {@link succeed} ends that. @returns what was not committed */
  lose (out: Outbox): ReadonlyArray<Decision<Entry>> {
    const lost = this.pending
    this.pending = []
    for (const { decided } of lost) decided(false, rejecting(out))
    return lost
  }

  /** @param kept  of what was lost, so much is committed nevertheless */
  succeed (kept: ReadonlyArray<Decision<Entry>>): void {
    for (const { entries } of kept) this.apply(entries)
    const table = this.#make()
    table.restore(decode(encode(this.replica.snapshot())), this.replica.form)
    this.table = table
  }
}

/** Whoever is told that a decision is lost can only send others away. */
function rejecting (out: Outbox): Outbox {
  return {
    ...out,
    tell: (to, message) => {
      if (message.kind !== 'undeliverable') throw new Error(`${message.kind} after the lead was lost`)
      out.tell(to, message)
    }
  }
}
