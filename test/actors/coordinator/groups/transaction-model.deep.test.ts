/**
 * Producers commit offsets in transactions, while requests and markers are delayed, duplicated or lost and the group
 * coordinator changes. Acknowledged offsets must take effect when their transaction commits, offsets of an aborted
 * transaction must not, and a fetch that requires stable offsets must never return older ones.
 */
import t from 'tap'
import fc from '../../../support/properties.ts'
import type { GroupReply } from '../../../../src/actors/coordinator/groups/messages.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { LogKit } from './log-kit.ts'
import { OffsetsModel } from './offsets-model.ts'

const topic = 't' as TopicId
const partitions = 2
const actions = [
  'commit',
  'commit',
  'answer',
  'answer',
  'end',
  'mark',
  'mark',
  'mark-again',
  'plain',
  'fetch',
  'fetch',
  'wait',
  'stop',
  'go-on',
  'go-on',
  'take-over'
] as const
type Step = { producer: number, action: (typeof actions)[number], amount: number }
const step: fc.Arbitrary<Step> = fc.record({
  producer: fc.nat(2),
  action: fc.constantFrom(...actions),
  amount: fc.nat(99)
})

/** A transaction as its coordinator knows it, and its client. */
interface Transaction {
  readonly producerId: number
  readonly number: number
  outcome: 'open' | 'commit' | 'abort'
  /** Its marker is there. */
  isOver: boolean
  outstanding: number
}

/** One offset that was sent; each is another one. */
interface Sent {
  readonly partition: number
  readonly offset: number
  readonly transaction: Transaction | undefined
  isTaken: boolean
}

class World {
  readonly kit = new LogKit()
  readonly #producers: Transaction[] = [0, 1, 2].map(index => this.#transaction(10 + index, 1))
  readonly #sent: Sent[] = []
  /** As the transaction's coordinator answers a question, by when it came. */
  readonly #says = new Map<number, number | undefined>()
  readonly #markers: Transaction[] = []
  readonly #requested = new Map<number, (reply: GroupReply) => void>()
  #seen = 0
  /** What stable fetches were told, beside all that was taken before they were sent. */
  readonly #told: Array<{ readonly offset: number, readonly before: readonly Sent[] }> = []

  constructor () {
    this.kit.acrossThreads = true
  }

  #transaction (producerId: number, number: number): Transaction {
    return { producerId, number, outcome: 'open', isOver: false, outstanding: 0 }
  }

  run ({ producer, action, amount }: Step): void {
    const { kit } = this
    const transaction = this.#producers[producer]!
    switch (action) {
      case 'commit':
        if (transaction.outcome === 'open') this.#commit(transaction, amount % partitions)
        break
      case 'answer':
        this.#respond()
        break
      case 'end':
        this.#end(transaction, amount)
        break
      case 'mark':
        this.#mark(transaction)
        break
      case 'mark-again':
        if (this.#markers.length > 0) this.#mark(this.#markers[amount % this.#markers.length]!)
        break
      case 'plain':
        this.#plain(amount % partitions)
        break
      case 'fetch':
        this.#fetch(amount % partitions)
        break
      case 'wait':
        kit.advance(amount * 20)
        break
      case 'stop':
        kit.commits = false
        break
      case 'go-on':
        kit.commits = true
        kit.commitAll()
        break
      case 'take-over':
        kit.takeOver(amount % 4)
        break
      default:
    }
    this.#inspect()
  }

  #note (partition: number, transaction: Transaction | undefined): Sent {
    const sent = { partition, offset: this.#sent.length + 1, transaction, isTaken: false }
    this.#sent.push(sent)
    return sent
  }

  #fields ({ partition, offset }: Sent) {
    return {
      groupId: 'g',
      generation: -1,
      memberId: '',
      instanceId: null,
      topics: [{ id: topic, partitions: [{ partition, offset, leaderEpoch: 1, metadata: null }] }]
    }
  }

  #commit (transaction: Transaction, partition: number): void {
    const { producerId } = transaction
    const sent = this.#note(partition, transaction)
    transaction.outstanding++
    const correlation = this.kit.send({
      kind: 'transaction-offset-commit',
      ...this.#fields(sent),
      transactionalId: String(producerId),
      producerId,
      epoch: 0,
      connection: 1,
      adds: true
    })
    this.#requested.set(correlation, reply => {
      transaction.outstanding--
      sent.isTaken = reply.kind === 'offsets-committed' && reply.errorCodes[0] === ErrorCode.NONE
    })
  }

  /** The replies of the transaction coordinators stay in flight for as long as the test chooses. */
  #respond (): void {
    const [first] = this.kit.requests.keys()
    if (first === undefined) return
    const number = this.#says.get(first)
    this.kit.reply(number === undefined ? { errorCode: ErrorCode.CONCURRENT_TRANSACTIONS } : { number })
  }

  /** Commits if the client has heard of all that it sent, else the transaction's time is up. */
  #end (transaction: Transaction, amount: number): void {
    // Without a participant there is nothing to end.
    if (transaction.outcome !== 'open' || this.#sent.every(sent => sent.transaction !== transaction)) return
    const isWhole = transaction.outstanding === 0 &&
      this.#sent.every(sent => sent.transaction !== transaction || sent.isTaken)
    transaction.outcome = isWhole && amount % 4 > 0 ? 'commit' : 'abort'
    this.#markers.push(transaction)
  }

  #mark (transaction: Transaction): void {
    const { producerId, number, outcome } = transaction
    if (outcome === 'open') return
    const correlation = this.kit.send({
      kind: 'write-markers',
      markers: [{ producerId, epoch: 0, number, isCommit: outcome === 'commit', coordinatorTerm: 1 }]
    })
    this.#requested.set(correlation, reply => {
      if (reply.kind !== 'markers-written' || transaction.isOver) return
      transaction.isOver = true
      this.#producers[producerId - 10] = this.#transaction(producerId, number + 1)
    })
  }

  #plain (partition: number): void {
    const sent = this.#note(partition, undefined)
    this.#requested.set(this.kit.send({ kind: 'offset-commit', ...this.#fields(sent) }), reply => {
      sent.isTaken = reply.kind === 'offsets-committed'
    })
  }

  #fetch (partition: number): void {
    const before = this.#sent.filter(sent => sent.isTaken && sent.partition === partition)
    const correlation = this.kit.send({
      kind: 'offset-fetch',
      requiresStable: true,
      groups: [{ groupId: 'g', topics: [{ id: topic, partitions: [partition] }], isPartial: false }]
    })
    this.#requested.set(correlation, reply => {
      if (reply.kind !== 'offsets-fetched') return
      const { offset, errorCode } = reply.groups[0]!.topics[0]!.partitions[0]!
      if (errorCode === ErrorCode.NONE) this.#told.push({ offset, before })
    })
  }

  #inspect (): void {
    for (const correlation of this.kit.requests.keys()) {
      if (this.#says.has(correlation)) continue
      const transaction = this.#producers[this.kit.requests.get(correlation)!.producerId - 10]!
      this.#says.set(correlation, transaction.outcome === 'open' ? transaction.number : undefined)
    }
    const replies = [...this.kit.replies.entries().drop(this.#seen)]
    this.#seen += replies.length
    for (const [correlation, reply] of replies) this.#requested.get(correlation)?.(reply)
  }

  /** All transactions end: then nothing waits, and what is committed is what the log and the producers say. */
  end (): void {
    const { kit } = this
    this.run({ producer: 0, action: 'go-on', amount: 0 })
    while (kit.requests.size > 0) this.run({ producer: 0, action: 'answer', amount: 0 })
    for (const producer of [0, 1, 2]) {
      for (const action of ['end', 'mark'] as const) this.run({ producer, action, amount: 1 })
    }
    this.#inspect()
    for (let correlation = 1; correlation <= kit.requested; correlation++) {
      if (kit.waits(correlation)) throw new Error('a request was never answered')
    }
    if (!kit.log.table.staged.isEmpty) throw new Error('something is pending for ever')
    const model = new OffsetsModel()
    for (const entry of kit.log.entries) model.apply(entry)
    const committed = kit.committed()
    if (JSON.stringify(committed.map(line => `g ${line}`).toSorted()) !== JSON.stringify(model.committed)) {
      throw new Error(`${committed.join()} and not ${model.committed.join()}`)
    }
    for (const [partition, offset] of committed.map(line => line.slice(2).split('=').map(Number))) {
      this.#check(offset!, this.#sent.filter(sent => sent.partition === partition))
    }
    for (const { offset, before } of this.#told) this.#check(offset, before)
  }

  /** It is of no aborted transaction, and none of those that were taken, and count, stands behind it in the log. */
  #check (offset: number, others: readonly Sent[]): void {
    const isOf = (sent: Sent | undefined, outcome: string): boolean => sent?.transaction?.outcome === outcome
    if (isOf(this.#sent[offset - 1], 'abort')) throw new Error(`${offset} of an aborted transaction counts`)
    const places = new Map(
      this.kit.log.entries.flatMap((entry, index) =>
        entry.kind === 'offsets' || entry.kind === 'offsets-pending'
          ? entry.topics.flatMap(([, entries]) => entries.map(line => [line[1], index] as const))
          : []
      )
    )
    const newer = others.find(sent =>
      sent.isTaken && !isOf(sent, 'abort') && places.get(sent.offset)! > (places.get(offset) ?? -1)
    )
    if (newer !== undefined) throw new Error(`${offset} counts, and not ${newer.offset}`)
  }
}

t.test('whatever is late or lost, offsets count with their transactions', t => {
  const property = fc.property(fc.array(step, { maxLength: 150, size: 'max' }), steps => {
    const world = new World()
    for (const each of steps) world.run(each)
    world.end()
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RINGMQ_TEST_RUNS ?? 400) }))
  t.end()
})
