/**
 * Producers with transactions at a coordinator that changes, whose markers, answers and requests are lost, late and
 * doubled, and whose participants are plain lists. Two producers may share a transactional id, so that each is a zombie
 * now and then.
 */
import type { TransactionMarker, TransactionReply } from '../../../src/actors/coordinator/transactions/messages.ts'
import type { Identity } from '../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Reply } from '../../../src/runtime/actor.ts'
import { parts, TransactionKit } from '../../actors/coordinator/transactions/transaction-kit.ts'
import { Draws } from './draws.ts'

const steps = 400
const partitions = [0, 1, 2]
const nobody: Identity = { producerId: -1, epoch: -1 }

interface Written {
  /** The transaction, as its producer counts. */
  readonly tag: number
  outcome: 'open' | 'committed' | 'aborted'
}

/** A partition's leader, which keeps the rules R1 and R4 of transactions. */
class Partition {
  readonly written: Written[] = []
  readonly open = new Map<number, { readonly epoch: number, readonly number: number, readonly written: Written[] }>()
  readonly #ended = new Map<number, number>()

  /**
   * @param number  of the transaction, as the coordinator has said; undefined: it was not asked. @returns whether it is
   *   written
   */
  write ({ producerId, epoch }: Identity, tag: number, number?: number): boolean {
    let open = this.open.get(producerId)
    if (number === undefined && open?.epoch !== epoch) return false
    if (number !== undefined) {
      if ((this.#ended.get(producerId) ?? 0) >= number) return false
      if (open !== undefined && open.number !== number) {
        throw new Error(`transaction ${number} begins while ${open.number} is open in a partition`)
      }
      this.open.set(producerId, open ??= { epoch, number, written: [] })
    }
    const one: Written = { tag, outcome: 'open' }
    open!.written.push(one)
    this.written.push(one)
    return true
  }

  end ({ producerId, number, isCommit }: TransactionMarker): void {
    if ((this.#ended.get(producerId) ?? 0) >= number) return
    const open = this.open.get(producerId)
    if (open !== undefined && open.number !== number) {
      throw new Error(`the marker of transaction ${number} ends ${open.number}`)
    }
    for (const one of open?.written ?? []) one.outcome = isCommit ? 'committed' : 'aborted'
    this.open.delete(producerId)
    this.#ended.set(producerId, number)
  }
}

type Deed =
  { readonly kind: 'init', readonly from: Identity } |
  { readonly kind: 'add' | 'ask', readonly partition: number } |
  { readonly kind: 'end', readonly isCommit: boolean }

interface Producer {
  readonly name: number
  readonly transactionalId: string
  /** Goes on with a new epoch after each transaction, and adds partitions as it writes. */
  readonly isNew: boolean
  connection: number
  identity: Identity
  /** 0: none. */
  tag: number
  joined: number[]
  mustAbort: boolean
  under: { readonly deed: Deed, readonly correlation: number } | undefined
}

class World {
  readonly #draws: Draws
  readonly deeds: string[] = []
  readonly kit: TransactionKit
  readonly #partitions = partitions.map(() => new Partition())
  readonly #producers: Producer[]
  /** Who was given an identity. */
  readonly #given = new Map<string, number>()
  /** What producers were told of their transactions. */
  readonly #observed = new Map<number, 'committed' | 'aborted'>()
  readonly #markers = new Map<string, boolean>()
  /** On their way for long: requests, with nobody who waits for an answer, and markers. */
  #late: Array<() => void> = []
  #lateMarkers: TransactionMarker[][] = partitions.map(() => [])
  /** The coordinator changes. */
  readonly #changes: boolean
  #connection = 1
  #tag = 0

  constructor (draws: Draws) {
    this.#draws = draws
    this.#changes = draws.once(2)
    this.kit = new TransactionKit({
      config: { epochMax: draws.pick([0, 1, 2, 100]), waitingMax: draws.pick([3, 100]) },
      limits: { requestsMax: draws.pick([1, 3, 100]), markersMax: draws.pick([1, 10]) }
    })
    this.kit.participant = undefined
    this.kit.commits = false
    this.#producers = Array.from({ length: draws.pick([3, 6]) }, (_, name) => ({
      name,
      transactionalId: `t${name % 3}`,
      isNew: draws.once(2),
      connection: ++this.#connection,
      identity: nobody,
      tag: 0,
      joined: [],
      mustAbort: false,
      under: undefined
    }))
  }

  step (): void {
    const kind = this.#draws.below(40)
    if (kind < 20) this.#goOn(this.#draws.pick(this.#producers))
    else if (kind < 28) this.#commit()
    else if (kind < 35) this.#deliver()
    else if (kind < 36) this.#late.splice(this.#draws.below(this.#late.length), 1)[0]?.()
    else if (kind < 37) {
      for (const [partition, markers] of this.#lateMarkers.entries()) {
        for (const marker of markers.splice(0, 1)) this.#partitions[partition]!.end(marker)
      }
    } else if (kind < 38 && this.#changes) this.#takeOver()
    else if (kind < 39) this.kit.advance(this.#draws.pick([10, 100, 1000, 5000, 60_000]))
    else this.kit.hasController = !this.kit.hasController
  }

  #commit (): void {
    if (this.#draws.once(3)) this.kit.commitAll()
    else if (this.kit.log.pending.length > 0) this.kit.commitOne()
  }

  #takeOver (): void {
    const kept = this.#draws.below(this.kit.log.pending.length + 1)
    this.deeds.push(`take over, keep ${kept} of ${this.kit.log.pending.length}`)
    for (const { to, markers } of this.kit.requests) this.#lateMarkers[Number(to.split('-')[1])]!.push(...markers)
    // A new coordinator does not know the newest connections.
    this.#late = []
    this.kit.takeOver(kept)
  }

  /** Some of the markers that are on their way arrive, and some of their answers. */
  #deliver (): void {
    if (this.kit.requests.length === 0) return
    const request = this.#draws.pick(this.kit.requests)
    const partition = Number(request.to.split('-')[1])
    for (const { producerId, number, isCommit } of request.markers) {
      const key = `${producerId}/${number}`
      if ((this.#markers.get(key) ?? isCommit) !== isCommit) throw new Error(`two outcomes of transaction ${number}`)
      this.#markers.set(key, isCommit)
    }
    const fate = this.#draws.below(10)
    if (fate < 8) { for (const marker of request.markers) this.#partitions[partition]!.end(marker) }
    else if (fate === 8) this.#lateMarkers[partition]!.push(...request.markers)
    if (fate < 7) this.kit.reply(request)
    else this.kit.reply(request, { kind: 'undeliverable', reason: 'expired' } as Omit<Reply, 'correlation'>)
  }

  // ---- producers

  #goOn (producer: Producer): void {
    const { under } = producer
    if (under === undefined) return this.#ask(producer, this.#next(producer))
    const response = this.kit.replies.get(under.correlation)
    if (response !== undefined) {
      producer.under = undefined
      this.#hear(producer, under.deed, response)
    } else if (this.#draws.once(6)) {
      producer.connection = ++this.#connection
      this.#ask(producer, under.deed)
    }
  }

  #next (producer: Producer): Deed {
    const { identity, joined, mustAbort, tag } = producer
    if (identity === nobody) return { kind: 'init', from: nobody }
    if (this.#draws.once(15)) return { kind: 'init', from: identity }
    const isEmpty = joined.length === 0
    if (mustAbort || ((producer.isNew || !isEmpty) && this.#draws.once(3))) {
      return { kind: 'end', isCommit: !mustAbort && !isEmpty && !this.#draws.once(3) }
    }
    if (tag === 0) producer.tag = ++this.#tag
    const partition = this.#draws.pick(partitions)
    if (!producer.isNew && !joined.includes(partition)) return { kind: 'add', partition }
    return this.#partitions[partition]!.write(identity, producer.tag)
      ? this.#next(producer)
      : { kind: 'ask', partition }
  }

  #ask (producer: Producer, deed: Deed): void {
    const { connection, identity, isNew, name, transactionalId } = producer
    const fields = { transactionalId, connection }
    const send = (): number => {
      switch (deed.kind) {
        case 'init':
          return this.kit.sendInit({ ...fields, ...deed.from })
        case 'add':
          return this.kit.sendJoin(identity, { ...fields, topics: parts('a', deed.partition) })
        case 'ask':
          return this.kit.sendJoin(identity, { transactionalId, topics: parts('a', deed.partition), adds: isNew })
        case 'end':
          return this.kit.sendEnd(identity, { ...fields, isCommit: deed.isCommit, raisesEpoch: isNew })
      }
    }
    this.deeds.push(
      `${name} of ${transactionalId} (${identity.producerId}/${identity.epoch}) in ${producer.tag}: ${
        JSON.stringify(deed)
      }`
    )
    if (deed.kind !== 'ask' && this.#draws.once(10)) {
      this.#late.push(send)
      producer.under = { deed, correlation: -1 }
    } else producer.under = { deed, correlation: send() }
  }

  #hear (producer: Producer, deed: Deed, response: TransactionReply): void {
    const { errorCode } = response.kind as string === 'undeliverable'
      ? { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
      : response as { errorCode: number }
    this.deeds.push(`${producer.name} hears ${errorCode} of ${deed.kind}`)
    switch (errorCode) {
      case ErrorCode.NONE:
        return this.#succeed(producer, deed, response)
      case ErrorCode.NETWORK_EXCEPTION:
        producer.connection = ++this.#connection
        return this.#ask(producer, deed)
      case ErrorCode.COORDINATOR_NOT_AVAILABLE:
      case ErrorCode.CONCURRENT_TRANSACTIONS:
        return this.#ask(producer, deed)
      case ErrorCode.TRANSACTION_ABORTABLE:
        producer.mustAbort = true
        return
      case ErrorCode.PRODUCER_FENCED:
      case ErrorCode.INVALID_PRODUCER_ID_MAPPING:
        // If it had not asked for a commit, there can be none.
        if (deed.kind !== 'end' || !deed.isCommit) this.#end(producer, 'aborted')
        else this.#end(producer, undefined)
        producer.identity = nobody
        return
      default:
        throw new Error(`error ${errorCode} for ${JSON.stringify(deed)}`)
    }
  }

  #succeed (producer: Producer, deed: Deed, response: TransactionReply): void {
    if (response.kind === 'producer-ready' || response.kind === 'transaction-decided') {
      if (deed.kind === 'end') this.#end(producer, deed.isCommit ? 'committed' : 'aborted')
      else this.#end(producer, 'aborted')
      producer.identity = { producerId: response.producerId, epoch: response.epoch }
      const key = `${response.producerId}/${response.epoch}`
      if ((this.#given.get(key) ?? producer.name) !== producer.name) {
        throw new Error(`${key} was given to ${this.#given.get(key)} and ${producer.name}`)
      }
      this.#given.set(key, producer.name)
    } else if (response.kind === 'transaction-joined' && 'partition' in deed) {
      if (response.missing.length > 0) producer.mustAbort = true
      else if (deed.kind === 'add') producer.joined.push(deed.partition)
      else if (this.#partitions[deed.partition]!.write(producer.identity, producer.tag, response.number)) {
        producer.joined.push(deed.partition)
      }
    }
  }

  #end (producer: Producer, outcome: 'committed' | 'aborted' | undefined): void {
    if (producer.tag !== 0 && outcome !== undefined) this.#observed.set(producer.tag, outcome)
    producer.tag = 0
    producer.joined = []
    producer.mustAbort = false
  }

  // ---- when nothing fails any more

  calm (): void {
    this.#late = []
    this.kit.hasController = true
    this.kit.commits = true
    for (let i = 0; i < 100; i++) {
      this.kit.commitAll()
      for (const request of this.kit.requests) {
        for (const marker of request.markers) this.#partitions[Number(request.to.split('-')[1])]!.end(marker)
        this.kit.reply(request)
      }
      this.kit.advance(2000)
    }
    for (const { id, phase } of this.kit.log.table.byId.values()) {
      if (phase === 'open' || phase === 'ending') throw new Error(`the transaction of ${id} does not end`)
    }
    const outcomes = new Map<number, Set<string>>()
    for (const { open, written } of this.#partitions) {
      if (open.size > 0) throw new Error('a transaction stays open in a partition')
      for (const { outcome, tag } of written) outcomes.set(tag, (outcomes.get(tag) ?? new Set()).add(outcome))
    }
    for (const [tag, found] of outcomes) {
      const observed = this.#observed.get(tag) ?? [...found][0]!
      if (found.size > 1 || !found.has(observed)) {
        throw new Error(`a transaction counts as ${observed}, and its records are ${[...found].join(' and ')} (${tag})`)
      }
    }
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runCoordinatorModel (seed: number): Promise<string | undefined> {
  const world = new World(new Draws(seed))
  try {
    for (let i = 0; i < steps; i++) world.step()
    world.calm()
    return undefined
  } catch (error) {
    return `${(error as Error).stack}\n    after ${world.deeds.slice(-30).join('\n      ')}`
  }
}
