/**
 * Brokers of one Raft group in virtual time: each an actor system with its own disk, votes and links; the links carry
 * Raft messages as bytes, and lose, double or delay them as a test says. Which actor owns the replica is for the test
 * to choose.
 */
import { type LinkCredit, linkCredits } from '../../../src/replication/replica/catch-up/link-credit.ts'
import { createLinkWindows } from '../../../src/replication/replica/catch-up/link-window.ts'
import type { Message } from '../../../src/base/effect.ts'
import type { ActorId, RaftGroupKey, MemberId } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { borrowingDisk } from '../../../src/storage/disk/borrowing-disk.ts'
import { HardStateStore, readVotedGroups } from '../../../src/storage/disk/hard-state-store.ts'
import { defaultLogConfig, Log, type LogConfig } from '../../../src/storage/log/log.ts'
import type { ProducerStates } from '../../../src/storage/log/recovery/state-snapshots.ts'
import { LogLossMarkers } from '../../../src/replication/replica/log-loss-markers.ts'
import { readBurstMs, ReadThrottle } from '../../../src/storage/log/reading/read-throttle.ts'
import { createBuckets, SharedBuckets } from '../../../src/runtime/threads/shared-buckets.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { ReplicaState, type DerivedState, visibleStartIn } from '../../../src/replication/replica/replica-state.ts'
import type { AskPartition, PeersMessage } from '../../../src/replication/replica/link-messages.ts'
import { entriesReader } from '../../../src/replication/replica/entries.ts'
import type { QuotaOf } from '../../../src/replication/replica/catch-up/throttle.ts'
import { Replica, type ReplicaTiming } from '../../../src/replication/replica/replica.ts'
import { ThreadLinger } from '../../../src/replication/replica/pacing/thread-linger.ts'
import type { ThreadLinks } from '../../../src/replication/replica/pacing/thread-links.ts'
import type { RepairReport } from '../../../src/replication/replica/repair/options.ts'
import { ThreadRepairs } from '../../../src/replication/replica/repair/thread-repairs.ts'
import { Votes } from '../../../src/replication/replica/votes.ts'
import { type Configuration, votersOnly } from '../../../src/replication/raft/configuration.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import type { RaftLimits } from '../../../src/replication/raft/options.ts'
import { raftMessageBytes, readRaftMessage, writeRaftMessage } from '../../../src/replication/raft/wire.ts'
import { ActorSystem } from '../../../src/runtime/actors/actor-system.ts'
import type { ActorFactory } from '../../../src/runtime/actors/cell.ts'
import { ActorState } from '../../../src/runtime/actors/placement.ts'
import type { ReplicaOptions } from '../../../src/replication/replica/options.ts'
import { type Actor, isReply, type Reply } from '../../../src/runtime/actor.ts'
import { FaultyDisk, losingAll } from '../../storage/disk/faulty-disk.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { type BatchSeen, splitBatches } from '../../storage/log/kit.ts'
import type { MetadataRead, ReadMetadata } from '../../../src/actors/controller/messages.ts'

export const groupId = 1 as ActorId
export const votesId = 2 as ActorId
export const peersId = 3 as ActorId
export const controllerId = 4 as ActorId
export const clientId = 5 as ActorId

const group = '000102030405060708090a0b0c0d0e0f-0' as RaftGroupKey
export const directory = '/data/topics/t-0'

export interface ClusterOptions {
  readonly seed?: number
  readonly initial?: readonly number[]
  readonly config?: Partial<LogConfig>
  readonly configOf?: (member: number) => Partial<LogConfig>
  readonly acceptsLoss?: () => boolean
  readonly timing?: Partial<ReplicaTiming>
  readonly limits?: Partial<RaftLimits>
  /** Memory for the newest bytes of a log; small, so that followers that lag are served from the files. */
  readonly poolBytes?: number
  readonly blockBytes?: number
  readonly intendedMembers?: readonly MemberId[]
  /** Bytes a second for followers that lag. */
  readonly throttle?: number
  readonly quotaOf?: QuotaOf
  readonly isInternal?: boolean
  /** Whether transfers are sealed. Otherwise each leaves a hidden batch, as a failover does. */
  readonly seals?: boolean
  readonly links?: ThreadLinks
  /** Whether leaders may hold batches back. That needs `links`. */
  readonly lingers?: boolean
  readonly isUnfit?: (member: MemberId) => boolean
  /** Whether the thread has its metadata, which repairs wait for; by default it has. */
  readonly hasMetadata?: boolean
  readonly logLoss?: (node: { readonly member: number, readonly starts: number }) => 'maybe' | 'surely' | undefined
}

/** What an owner's actor is made of. */
export interface Dependencies<State extends DerivedState> {
  readonly replica: Replica
  readonly state: State
  readonly node: Node<State>
  readonly config: LogConfig
  readonly handover?: unknown
}

export interface Owner<State extends DerivedState> {
  state(): State
  actor(dependencies: Dependencies<State>): Actor
}

/** Makes the actor check its invariants, or else its replica's, after every message. A failure is among the crashes. */
function checking (actor: Actor, replica: Replica): Actor {
  const receive = actor.receive.bind(actor)
  actor.receive = (message, out, now) => {
    receive(message, out, now)
    if (actor.checkInvariants === undefined) replica.checkInvariants()
    else actor.checkInvariants()
  }
  return actor
}

export class Node<State extends DerivedState = DerivedState> {
  reachesController = true
  readonly member: MemberId
  readonly cluster: Cluster<State>
  disk: FaultyDisk
  /** What the log may still borrow on a full disk. */
  reserveBytes = 0
  running = false
  crashes: Error[] = []
  /** The reasons for its planned restarts. */
  reopenings: string[] = []
  /** Counts the starts of its processes. */
  starts = 0
  elections = 0
  /** Damaged batches that it found: at which offset, and who had them. */
  damages: Array<[offset: number, from: number]> = []
  /** How the attempts to repair its segments have ended. */
  repairs: RepairReport[] = []
  /** Reads of its files for others. */
  loads = 0
  /** Decides when the result of such a read arrives. */
  delayRead: (done: () => void) => void = done => done()
  /** What controller and client of this node got. */
  told: Message[] = []
  replies: Array<Message & { readonly correlation: number }> = []
  /** Whether its replica is behind by its own judgement. */
  isBehind = false
  creditTo!: (follower: MemberId) => LinkCredit
  system!: ActorSystem
  replica!: Replica
  state!: State
  /** Counts losses of power. */
  #boot = 1
  /** The start whose replica this is. */
  #made = 0
  #factory!: ActorFactory

  constructor (member: MemberId, cluster: Cluster<State>) {
    this.member = member
    this.cluster = cluster
    const { scheduler, seed } = cluster
    this.disk = new FaultyDisk({
      random: seededRandom(seed * 100 + member),
      schedule: (delayMs, work) => {
        scheduler.later(delayMs, work)
      },
      delayMs: operation => operation === 'sync' ? 0.3 : 0.05,
      wallMs: () => scheduler.clock.wallMs()
    })
  }

  get log (): Log {
    return this.replica.log
  }

  /** It runs, and has opened its log. */
  get isUp (): boolean {
    return this.running && this.#made === this.starts
  }

  /** The next sync of the log fails, and the kernel at once drops the pages that it has not written. */
  loseUnsynced (): void {
    const { disk } = this
    disk.fault = (operation, path) => {
      if (operation !== 'sync' || !path.endsWith('.log')) return undefined
      disk.fault = undefined
      disk.failWriteback(losingAll)
      disk.dropFailedPages()
      return 'EIO'
    }
  }

  start (): void {
    const { scheduler, options, owner } = this.cluster
    const { disk } = this
    this.running = true
    const own = ++this.starts
    const system = this.system = new ActorSystem({
      scheduler,
      onEvent: event => {
        if (event.kind === 'actor-reopens') this.reopenings.push(event.reason)
        if (event.kind === 'actor-crashed' || event.kind === 'actor-given-up' || event.kind === 'actor-close-failed') {
          this.crashes.push(event.error)
        }
      }
    })
    const started = (promise: Promise<void>): void => {
      promise.catch(error => {
        if (this.starts === own && this.running) this.crashes.push(error)
      })
    }
    const linger = new ThreadLinger(scheduler.clock, (periodMs, callback) => scheduler.every(periodMs, callback))
    const pool = new BlockPool(options.poolBytes ?? 1 << 20, options.blockBytes ?? 4096, () => system.turn)
    const { throttle } = options
    const repairs = new ThreadRepairs(scheduler.clock)
    const creditTo = this.creditTo = linkCredits({
      memory: createLinkWindows(1),
      thread: 0,
      clock: scheduler.clock,
      every: (periodMs, callback) => scheduler.every(periodMs, callback),
      readRate: throttle
    })
    const readEntries = entriesReader(
      directory,
      new SegmentReader({ disk, clock: scheduler.clock }),
      throttle === undefined
        ? undefined
        : new ReadThrottle({
          bucket: new SharedBuckets(createBuckets(), scheduler.clock, readBurstMs).bucket(0, throttle),
          every: (periodMs, callback) => scheduler.every(periodMs, callback)
        })
    )
    started(
      system.start(peersId, async () => ({
        receive: message => this.cluster.links.take(this.member, message as PeersMessage)
      }))
    )
    started(system.start(controllerId, async () => ({
      receive: (message, out) => {
        this.told.push(message)
        if (message.kind !== 'read-metadata' || !this.reachesController) return
        const { replyTo, correlation } = message as ReadMetadata
        out.tell<MetadataRead>(replyTo, { kind: 'metadata-read', correlation, errorCode: 0, errorMessage: null })
      }
    })))
    started(system.start(clientId, async () => ({
      receive: message => {
        this.replies.push(message as Message & { correlation: number })
      }
    })))
    started(system.start(votesId, async () => {
      const borrow = async (): Promise<boolean> => (disk.capacity = Math.max(disk.capacity, disk.usedBytes) + 4096) > 0
      const store = await HardStateStore.open(borrowingDisk(disk, '/data', borrow), '/data/meta')
      return new Votes(store, undefined, store.mayLackStates(this.#boot > 1))
    }))
    this.#factory = async ({ handover }) => {
      const state = owner.state()
      const replicaState = new ReplicaState(this.cluster.initial, state)
      const config = { ...defaultLogConfig, ...options.config, ...options.configOf?.(this.member) }
      const markers = new LogLossMarkers(disk, directory, error => {
        this.crashes.push(error as Error)
      })
      const verdict = await markers.readVerdict()
      if (verdict === 'diverged' && config.flush === 'always') throw new Error('committed entries are never given up')
      if (verdict !== undefined) {
        await markers.write('surely')
        await disk.removeFolder(directory)
        await markers.removeVerdict()
      }
      const isLost = (await disk.list(directory)).length === 0 &&
        (await readVotedGroups(disk, '/data/meta')).has(group)
      if (isLost && this.cluster.initial.voters.length > 1) await markers.write('surely')
      const handedOver = (handover as { snapshot?: ProducerStates } | undefined)?.snapshot
      const replay = { ...replicaState.replay(), handedOver }
      const opened = await Log.open({
        directory,
        disk,
        borrowingDisk: borrowingDisk(disk, '/data', async ({ neededBytes }) => {
          if (neededBytes > this.reserveBytes) return false
          this.reserveBytes -= neededBytes
          disk.capacity += neededBytes
          return true
        }),
        pool,
        clock: scheduler.clock,
        config,
        bootId: `boot ${this.#boot}`,
        onLoss: async () => await markers.write('maybe'),
        visibleStartIn,
        hasOthers: this.cluster.initial.voters.length > 1,
        keptFrom: () => replicaState.keptFrom
      }, replay)
      if (opened.state === 'damaged') throw new Error(opened.damage.reason)
      const loss = await markers.read()
      const replica = new Replica({
        log: opened.log,
        state: replicaState,
        group,
        self: this.member,
        votes: votesId,
        peers: peersId,
        maySeal: options.seals === true,
        random: seededRandom(this.cluster.seed * 1000 + this.member * 10 + this.starts),
        timing: {
          tickMs: 50,
          heartbeatTicks: 2,
          electionTicks: 10,
          checkQuorum: true,
          lagMsMax: 2000,
          ...options.timing
        },
        limits: { inflightBytesMax: 64 << 10, inflightMessagesMax: 2, messageBytesMax: 4 << 10, ...options.limits },
        readEntries: (plan, bytesMax, lags, done) => {
          this.loads++
          readEntries(plan, bytesMax, lags, batches => this.delayRead(() => done(batches)))
        },
        quotaOf: options.quotaOf,
        creditTo,
        links: options.links,
        linger: options.lingers === true ? linger : undefined,
        isUnfit: member => options.isUnfit?.(member) === true,
        isInternal: options.isInternal === true,
        wasAway: own > 1,
        handover: (handover as { raft?: ReplicaOptions['handover'] } | undefined)?.raft,
        onBehind: isBehind => {
          if (this.starts === own) this.isBehind = isBehind
        },
        logLoss: options.logLoss?.(this) ?? loss,
        markers,
        acceptsLoss: options.acceptsLoss,
        isMarked: loss !== undefined,
        onElection: () => {
          this.elections++
        },
        onDamage: (offset, from) => {
          this.damages.push([offset, from])
        },
        repair: {
          repairs,
          hasMetadata: () => options.hasMetadata !== false,
          onRepair: report => {
            this.repairs.push(report)
          }
        },
        intendedMembers: options.intendedMembers ?? [this.member]
      })
      this.#made = own
      this.replica = replica
      this.state = state
      return checking(owner.actor({ replica, state, node: this, config, handover }), replica)
    }
    started(system.start(groupId, this.#factory))
  }

  /** Takes the steps of a move to another thread. @param pauseMs  how long the actor runs on neither thread */
  async beginMove (pauseMs = 5): Promise<void> {
    const { system, cluster } = this
    system.placement.set(groupId, system.thread, ActorState.moving)
    const handover = await system.leave(groupId)
    await new Promise<void>(resolve => cluster.scheduler.later(pauseMs, resolve))
    await system.start(groupId, this.#factory, structuredClone(handover))
  }

  /** Like {@link beginMove}, and lets the time pass until the move has ended. */
  async move (pauseMs?: number): Promise<void> {
    await this.cluster.within(this.beginMove(pauseMs))
  }

  /** `power`: of the machine, so that what was not synced may be gone. */
  crash (power: boolean): void {
    const before = this.disk
    this.disk = power ? before.crash() : before.kill()
    if (power) this.#boot++
    this.running = false
    this.system.close().catch(() => {})
  }

  /** Ends as it should: what is under way is finished. */
  async stop (): Promise<void> {
    this.running = false
    await this.cluster.within(this.system.close())
  }

  /** Its log is gone, as when it was damaged and given up. Not while it runs. */
  async loseLog (): Promise<void> {
    await this.cluster.within(this.disk.removeFolder(directory))
  }

  tell (message: object): void {
    this.system.tell(groupId, message as Message)
  }

  /** The batches in its files, from where they begin. */
  batches (): BatchSeen[] {
    const bytes = this.log.segments.map(({ base, writtenSize }) =>
      writtenSize === 0
        ? new Uint8Array(0)
        : this.disk.peek(segmentPath(directory, base, 'log')).subarray(0, writtenSize)
    )
    return splitBatches(Buffer.concat(bytes))
  }
}

/** What is on its way between the nodes. */
export class Links {
  /** A message that is lost. */
  lose: (message: RaftMessage) => boolean = () => false
  double: (message: RaftMessage) => boolean = () => false
  delayMs: (message: RaftMessage) => number = () => 0.5
  changeReply: (reply: Reply) => Reply = reply => reply
  /** Members that hear of nobody, and whom nobody hears. */
  readonly apart = new Set<MemberId>()
  /** Kinds of what was sent. */
  readonly sent = new Map<string, number>()
  readonly #cluster: Pick<Cluster, 'scheduler' | 'nodes'>
  readonly #requests: Array<{ readonly from: MemberId, readonly request: AskPartition }> = []

  constructor (cluster: Pick<Cluster, 'scheduler' | 'nodes'>) {
    this.#cluster = cluster
  }

  take (from: MemberId, told: PeersMessage | Reply): void {
    if (told.kind === 'ask-partition') return this.#ask(from, told as AskPartition)
    if (isReply(told)) return this.#reply(told)
    if (told.kind !== 'raft-out') return
    const { message } = told
    this.sent.set(message.kind, (this.sent.get(message.kind) ?? 0) + 1)
    const bytes = new Uint8Array(raftMessageBytes(message))
    writeRaftMessage(message, bytes, new DataView(bytes.buffer), 0)
    if (this.lose(message)) return
    for (let copies = this.double(message) ? 2 : 1; copies > 0; copies--) {
      this.#cluster.scheduler.later(this.delayMs(message), () => this.#arrive(from, message.to, new Uint8Array(bytes)))
    }
  }

  /** A request that cannot be delivered is left to its deadline. */
  #ask (from: MemberId, request: AskPartition): void {
    const node = this.#cluster.nodes.get(request.to)
    this.sent.set(request.body.kind, (this.sent.get(request.body.kind) ?? 0) + 1)
    if (node?.running !== true || this.apart.has(from) || this.apart.has(request.to)) return
    const correlation = this.#requests.push({ from, request })
    this.#cluster.scheduler.later(0.5, () => node.tell({ ...request.body, replyTo: peersId, correlation }))
  }

  #reply (reply: Reply): void {
    const { from, request: { correlation } } = this.#requests[reply.correlation - 1]!
    const arrived = this.changeReply({ ...structuredClone(reply), correlation })
    this.#cluster.scheduler.later(0.5, () => this.#cluster.nodes.get(from)!.tell(arrived))
  }

  #arrive (from: MemberId, to: MemberId, bytes: Uint8Array): void {
    const node = this.#cluster.nodes.get(to)
    if (node?.running !== true || this.apart.has(from) || this.apart.has(to)) return
    const message = readRaftMessage(bytes, new DataView(bytes.buffer), 0, bytes.length)
    if (message === undefined) throw new Error('a message that cannot be read')
    const isResponse = message.kind === 'entries-appended' || message.kind === 'heartbeat-response'
    node.tell({ kind: 'raft-in', message, isResponse })
    bytes.fill(0xdd) // borrowed: nobody may look at it any more
  }
}

export class Cluster<State extends DerivedState = DerivedState> {
  readonly scheduler = new VirtualScheduler()
  readonly options: ClusterOptions
  readonly owner: Owner<State>
  readonly seed: number
  readonly initial: Configuration
  readonly nodes = new Map<MemberId, Node<State>>()
  readonly links = new Links(this)

  constructor (owner: Owner<State>, options: ClusterOptions = {}) {
    this.owner = owner
    this.options = options
    this.seed = options.seed ?? 1
    this.initial = votersOnly((options.initial ?? [1, 2, 3]) as MemberId[])
    for (const member of this.initial.voters) this.add(member).start()
  }

  add (member: number): Node<State> {
    const node = new Node(member as MemberId, this)
    this.nodes.set(node.member, node)
    return node
  }

  at (member: number): Node<State> {
    return this.nodes.get(member as MemberId)!
  }

  get live (): Node<State>[] {
    return [...this.nodes.values()].filter(({ isUp }) => isUp)
  }

  get leader (): Node<State> | undefined {
    return this.live.filter(({ replica }) => replica.role === 'leader').sort((a, b) =>
      b.replica.term - a.replica.term
    )[0]
  }

  get followers (): Node<State>[] {
    return this.live.filter(node => node !== this.leader)
  }

  /** Lets time pass until `work` is done. */
  async within<T> (work: Promise<T>): Promise<T> {
    const state = { over: false }
    const done = (): void => {
      state.over = true
    }
    work.then(done, done)
    for (let i = 0; i < 5000 && !state.over; i++) await this.run(1)
    if (!state.over) throw new Error('it takes for ever')
    return await work
  }

  async run (ms: number): Promise<void> {
    await this.scheduler.advance(ms)
  }

  /** Lets time pass until something holds. */
  async until (holds: () => boolean, what: string, msMax = 30_000): Promise<void> {
    for (let ms = 0; ms < msMax; ms += 10) {
      await this.run(10)
      if (holds()) return
    }
    throw new Error(`${what}: not within ${msMax} ms\n${this.toString()}`)
  }

  /** Waits for a leader that may append. */
  async elected (): Promise<Node<State>> {
    await this.until(() => this.leader?.replica.canAppend === true && this.leader.replica.established, 'a leader')
    return this.leader!
  }

  /** Everybody who runs holds what the leader holds, and knows that it is committed. */
  get isEven (): boolean {
    const end = this.leader?.log.logEndOffset
    return this.live.every(({ log, replica }) =>
      log.logEndOffset === end && log.durableEndOffset === end && replica.highWatermark === end &&
      log.rejection === undefined
    )
  }

  async even (): Promise<void> {
    await this.until(() => this.isEven, 'all hold the same')
  }

  /** The links of the others notice. */
  tellPeers (member: MemberId, up: boolean): void {
    for (const node of this.live) if (node.member !== member) node.tell({ kind: 'peer-status', member, up })
  }

  /** Where the logs of two members differ, from where both begin up to where both end; undefined: nowhere. */
  difference (): string | undefined {
    const [first, ...others] = this.live.map(node => ({ node, batches: node.batches() }))
    for (const other of others) {
      const from = Math.max(first!.node.log.firstOffset, other.node.log.firstOffset)
      const left = first!.batches.filter(({ base }) => base >= from)
      const right = other.batches.filter(({ base }) => base >= from)
      if (left.length !== right.length) {
        return `${
          first!.node.member
        } has ${left.length} batches from ${from} on, ${other.node.member} has ${right.length}`
      }
      const index = left.findIndex(({ bytes }, i) => !Buffer.from(bytes).equals(right[i]!.bytes))
      if (index >= 0) return `${first!.node.member} and ${other.node.member} differ at ${left[index]!.base}`
    }
    return undefined
  }

  get crashes (): string[] {
    return [...this.nodes.values()].flatMap(({ member, crashes }) => crashes.map(error => `${member}: ${error.stack}`))
  }

  toString (): string {
    return this.live.map(({ member, replica, log, crashes }) =>
      `${member} ${replica.role} term ${replica.term} leader ${replica.leader} log ${log.firstOffset}..${log.durableEndOffset}..${log.logEndOffset} hw ${replica.highWatermark} ${
        log.rejection ?? ''
      } ` +
      `${JSON.stringify(replica.configuration)} ${crashes.at(-1)?.stack ?? ''}`
    ).join('\n')
  }

  async close (): Promise<void> {
    for (const node of this.nodes.values()) if (node.running) await node.stop()
  }
}
