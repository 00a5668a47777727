/**
 * One Raft group whose brokers die, lose power, lose their logs, are cut off, delete old batches and change who they
 * are. Besides what is committed, the word of each is looked at: whoever begins anew is told of members that are
 * committed, who becomes a voter has said that it forgot nothing, and a read that was confirmed sees all that was
 * committed before it was asked for.
 */
import type { MemberId, Offset } from '../../../src/base/ids.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import type { Node } from '../../replication/replica/kit.ts'
import { configurationsIn } from '../snapshot.ts'
import { type Values, ValuesCluster } from '../../replication/replica/values.ts'
import { Draws } from './draws.ts'

const everybody = [1, 2, 3, 4, 5]
const steps = 40

interface Read {
  readonly replica: Replica
  readonly term: number
  readonly round: number
  /** Exclusive: committed when it was asked for. */
  readonly end: number
}

class WatchedCluster extends ValuesCluster {
  reads: Read[] = []
  /** What the members said last to a leader of their vote: by leader's run, then by member. */
  readonly #logLoss = new WeakMap<Replica, Map<MemberId, boolean>>()
  /** Exclusive: as far as anybody knew. */
  #committedEnd = 0
  readonly #versions = new WeakMap<Replica, number>()

  override watch (replica: Replica, values: Values): void {
    super.watch(replica, values)
    this.#committedEnd = Math.max(this.#committedEnd, replica.highWatermark)
    this.#lookAtMembers(replica)
    this.reads = this.reads.filter(read => read.replica !== replica || !this.#isOver(read))
  }

  heard (to: Node<Values>, message: RaftMessage): void {
    if (message.kind === 'reset-log') {
      const newest = configurationsIn(message.state).at(-1)!.offset
      if (newest >= this.#committedEnd) {
        this.problems.push(
          `${message.from} tells ${to.member} of members that stand at offset ${newest}, and no more than ${this.#committedEnd} is committed`
        )
      }
    }
    if (message.kind !== 'entries-appended' || message.rejected || !to.isUp || message.term !== to.replica.term) return
    const words = this.#logLoss.get(to.replica) ?? new Map<MemberId, boolean>()
    this.#logLoss.set(to.replica, words.set(message.from, message.amnesia))
  }

  read (node: Node<Values>): void {
    this.act(node, (replica, out) => {
      if (replica.role !== 'leader' || !replica.established) return
      this.reads.push({ replica, term: replica.term, round: replica.readIndex(out), end: this.#committedEnd })
    })
  }

  #isOver ({ replica, term, round, end }: Read): boolean {
    if (replica.role !== 'leader' || replica.term !== term) return true
    if (replica.confirmedRound < round) return false
    if (replica.highWatermark < end) {
      this.problems.push(
        `${replica.self} confirms a read up to ${replica.highWatermark}, and ${end} was committed before`
      )
    }
    return true
  }

  #lookAtMembers (replica: Replica): void {
    const { configurations } = replica.state
    if (this.#versions.get(replica) === configurations.version) return
    this.#versions.set(replica, configurations.version)
    const { entries } = configurations
    const newest = entries.at(-1)!
    const before = entries.at(-2)?.configuration
    if (replica.role !== 'leader' || before === undefined || newest.offset !== replica.log.logEndOffset - 1) return
    const added = newest.configuration.voters.filter(voter =>
      !before.voters.includes(voter) && !before.outgoing.includes(voter)
    )
    for (const voter of added) {
      if (this.#logLoss.get(replica)?.get(voter) !== false) {
        this.problems.push(`${replica.self} makes ${voter} a voter, which has not said that it forgot nothing`)
      }
    }
  }
}

class GroupModel {
  readonly cluster: WatchedCluster
  readonly #draws: Draws
  readonly deeds: string[] = []
  #target = [1, 2, 3]
  #generation = 0

  constructor (seed: number) {
    this.#draws = new Draws(seed)
    const cluster = this.cluster = new WatchedCluster({
      seed,
      poolBytes: 32 << 10,
      config: { segmentBytesMax: 600, indexIntervalBytes: 100 }
    })
    for (const member of everybody.slice(3)) cluster.add(member).start()
    for (const node of cluster.nodes.values()) {
      const { tell } = node
      node.tell = message => {
        if ('message' in message) cluster.heard(node, message.message as RaftMessage)
        tell.call(node, message)
      }
    }
  }

  async run (): Promise<string | undefined> {
    const { cluster } = this
    await cluster.elected()
    for (let i = 0; i < steps && cluster.problems.length === 0; i++) {
      await this.#step()
      if (this.#draws.once(2)) cluster.propose(1 + this.#draws.below(4), this.#draws.pick([20, 200]))
      const { leader } = cluster
      for (const node of cluster.live) {
        if (node.replica.role === 'leader' && (node !== leader || this.#draws.once(3))) cluster.read(node)
      }
      await cluster.run(this.#draws.pick([1, 5, 30, 200, 1200]))
    }
    return cluster.problems[0]
  }

  async #step (): Promise<void> {
    const { cluster } = this
    const draws = this.#draws
    const dead = [...cluster.nodes.values()].filter(({ running }) => !running)
    const { live } = cluster
    const node = live.length === 0 ? undefined : draws.pick(live)
    const kind = draws.below(12)
    if (kind < 3 || node === undefined) {
      if (dead.length === 0) return
      this.#did('start', dead[0]!)
      dead[0]!.start()
    } else if (kind < 5) {
      if (dead.length > 1) return
      this.#did('crash', node)
      node.crash(draws.once(2))
      // One log at a time: what is committed is on the disks of others.
      if (draws.once(2) && live.length === everybody.length && !live.some(({ replica }) => replica.hasLogLoss)) {
        await this.#loseLog(node)
      }
    } else if (kind < 7) {
      const { apart } = cluster.links
      if (apart.size > 0) apart.clear()
      else apart.add((draws.once(2) ? cluster.leader ?? node : node).member)
      this.deeds.push(`apart ${[...apart].join()}`)
    } else if (kind < 9) {
      this.#did('delete', node)
      cluster.act(node, ({ log, state }, out) => {
        const end = Math.min(log.highWatermark, log.snapshotOffset, state.neededFrom(log.snapshotOffset))
        if (end > log.logStartOffset) log.deleteBefore(end as Offset, out)
      })
    } else this.#change()
  }

  #did (deed: string, { member }: Node<Values>): void {
    this.deeds.push(`${deed} ${member}`)
  }

  async #loseLog (node: Node<Values>): Promise<void> {
    this.#did('lose the log of', node)
    await node.loseLog()
  }

  #change (): void {
    const draws = this.#draws
    const shuffled = everybody.map(member => ({ member, at: draws.below(1000) })).sort((a, b) => a.at - b.at).map((
      { member }
    ) => member)
    this.#target = shuffled.slice(0, draws.pick([1, 3, 3, 5]))
    this.#generation++
    this.deeds.push(`members ${this.#target.join()}`)
    const target = { voters: this.#target as MemberId[], learners: [], generation: this.#generation }
    for (const node of this.cluster.live) this.cluster.act(node, (replica, out) => replica.setTarget(target, out))
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runGroupModel (seed: number): Promise<string | undefined> {
  const model = new GroupModel(seed)
  const problem = await model.run().catch((error: unknown) => String((error as Error).stack ?? error))
  return problem === undefined ? undefined : `${problem}\n    after ${model.deeds.slice(-12).join('; ')}`
}
