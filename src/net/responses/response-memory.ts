/**
 * Bounds the memory that the responses of one thread hold, from their first read until the kernel has them. As it
 * fills, fetches shrink, then large responses take turns, and clients that do not read lose their connections.
 * See docs/internals/network.md.
 */
import { type MemoryBudget, roomBytesMin } from '../../runtime/memory-budget.ts'

const mib = 2 ** 20
/**
 * A thread's least allowance. The threads divide half of what is free of the budget, and bytes that are sent straight
 * from files do not count. From half of the allowance on, fetches shrink, and connections with unread responses are not
 * read. Sessions and watched tubes have a second allowance of that size. Beyond it, fetches go on without a session, a
 * share session gets SHARE_SESSION_LIMIT_REACHED, and a watch OUT_OF_MEMORY.
 */
const allowedBytesMin = 4 * mib
/** A response of up to this size never waits for memory. */
export const ordinaryBytesMax = 64 * 1024
/** Time is counted in checks, so that a pause of this thread is not held against its clients. */
export const responseLimits = { checkMs: 1000, stallChecks: 6, patientChecks: 30 }
/** What a lookup is expected to take at least, and while no recent one has shown its size. */
const lookupBytes = { min: mib, unknown: 16 * mib }
/** A poll takes its memory only later, so nothing else would keep a whole queue of them from beginning at once. */
const turnsMax = 16
/** Looking up as much as the free memory must take `freeMemoryMs`. Shorter pauses than `msMin` are left out. */
const pause = { freeMemoryMs: 6000, msMin: 20, msMax: 5000 }

/**
 * Clients by what they have read. Each lane has memory of its own, so a flood in one does not stop the others. Only a
 * client that has taken more than the kernel buffers has proved that it reads.
 */
export const Lane = { newcomer: 0, unproven: 1, reader: 2 } as const
export type Lane = typeof Lane[keyof typeof Lane]

export interface Holder {
  /** Called at each check. */
  age(): void
  /** Gives up the memory if the client has made no progress in so many checks. */
  yieldAfter(checks: number): void
}

/** The responses to one API or command. Their size is unknown beforehand, so the recent ones predict it. */
export class ResponseKind {
  /** The largest recent response. It fades while no request waits, and in a shortage none is in flight. */
  recentBytes: number | undefined
  isPaused = false
  /** The lookups in flight. Checks forget them, because one that awaits a leader must not block the others. */
  readonly open = new Set<object>()
  /** For each lane, the callbacks of the waiting requests. A connection has at most three. */
  readonly queues = Object.values(Lane).map(lane => ({ lane, turns: 0, waiters: [] as Array<() => void> }))

  get isAwaited (): boolean {
    return this.queues.some(({ waiters }) => waiters.length > 0)
  }
}

export class ResponseMemory {
  /** For work that is known to be large. */
  readonly large = new ResponseKind()
  readonly holders = new Set<Holder>()
  /** What connections keep between their requests, such as fetch sessions. */
  keptBytes = 0
  /** An estimate for the connections themselves, which only the gauge uses. */
  socketBytes = 0
  /** What TLS sockets keep beyond that, once they have carried large requests or responses. */
  grownBytes = 0
  readonly #memory: MemoryBudget
  readonly #later: (delayMs: number, callback: () => void) => void
  readonly #kinds = new Map<string, ResponseKind>()
  /** The kinds with waiting requests, in the order of their turns. */
  readonly #awaited = new Set<ResponseKind>()
  readonly #laneBytes: [number, number, number] = [0, 0, 0]
  readonly #reports: Array<() => void>
  #checks = 0
  #isServing = false
  #willServe = false
  #willCheck = false

  constructor (memory: MemoryBudget, later: (delayMs: number, callback: () => void) => void) {
    this.#memory = memory
    this.#later = later
    this.large.recentBytes = Infinity
    this.#reports = [
      memory.report('responses', () => this.bytes),
      memory.report('connections', () => this.keptBytes + this.socketBytes + this.grownBytes)
    ]
  }

  get bytes (): number {
    return this.#laneBytes[0] + this.#laneBytes[1] + this.#laneBytes[2]
  }

  /** The other half of the budget's room is left to requests and garbage. */
  get allowedBytes (): number {
    if (this.#memory.isOverloaded) return allowedBytesMin / Math.min(2, this.#memory.threads)
    return Math.max(allowedBytesMin, Math.max(roomBytesMin, this.#memory.roomBytes / 2) / this.#memory.threads)
  }

  /** Only closing a socket frees its buffers, so they get a small part however much is free. */
  get grownBytesMax (): number {
    return this.#memory.threadShareBytes / 32
  }

  /** Whether responses may have their full size, and a connection may hold several. */
  get isAmple (): boolean {
    return this.bytes < allowedBytesMin / 2 || this.bytes < this.allowedBytes / 2
  }

  kind (name: string): ResponseKind {
    if (!this.#kinds.has(name)) this.#kinds.set(name, new ResponseKind())
    this.checkLater()
    return this.#kinds.get(name)!
  }

  add (lane: Lane, bytes: number): void {
    this.#laneBytes[lane] += bytes
    if (bytes < 0) this.serveSoon()
  }

  /** Whether a request may begin now, without passing one that waits. */
  admits (kind: ResponseKind, lane: Lane): boolean {
    if (kind.isPaused || (!this.#isServing && kind.queues[lane]!.waiters.length > 0)) return false
    const { open, recentBytes = lookupBytes.unknown } = kind
    if (open.size > 0 && open.size * Math.max(recentBytes, lookupBytes.min) >= this.allowedBytes / 4) return false
    return (kind.recentBytes ?? 0) <= ordinaryBytesMax || this.#hasRoom(lane)
  }

  #hasRoom (lane: Lane): boolean {
    return this.isAmple || this.bytes < this.allowedBytes || this.#laneBytes[lane] < this.allowedBytes / 4
  }

  /** Calls back once, when {@link admits} is true, unless the returned function is called. */
  wait (kind: ResponseKind, lane: Lane, onTurn: () => void): () => void {
    const { waiters } = kind.queues[lane]!
    waiters.push(onTurn)
    this.#awaited.add(kind)
    this.checkLater()
    this.serveSoon()
    return () => {
      if (waiters.includes(onTurn)) waiters.splice(waiters.indexOf(onTurn), 1)
    }
  }

  /**
   * Whether a response that exists already may stay. Long polls can all end at once, with far more than is allowed.
   * Its own bytes do not count, so that a lone response of any size is sent.
   */
  tolerates (bytes: number): boolean {
    if (this.isAmple) return true
    const { leftBytes, threads } = this.#memory
    const bytesMax = Math.max(2 * this.allowedBytes, leftBytes / Math.min(threads + 1, 4))
    for (const holder of this.holders) {
      if (this.bytes - bytes <= bytesMax) break
      holder.yieldAfter(2)
    }
    return this.bytes - bytes <= bytesMax
  }

  /** Pauses a kind after a large lookup. Fast clients would otherwise pile up its copies before a collection. */
  throttle (kind: ResponseKind, bytes: number): void {
    if (bytes <= ordinaryBytesMax || kind.isPaused) return
    const { isShort, isOverloaded, leftBytes, usableBytes, threads } = this.#memory
    if (bytes < lookupBytes.min && !isOverloaded) return
    const freeBytes = Math.max(allowedBytesMin, isShort ? usableBytes / threads : leftBytes)
    const pauseMs = Math.ceil(pause.freeMemoryMs * kind.open.size * bytes / freeBytes)
    if (pauseMs < pause.msMin) return
    kind.isPaused = true
    this.#later(Math.min(pauseMs, pause.msMax), () => {
      kind.isPaused = false
      this.serveSoon()
    })
  }

  serveSoon (): void {
    if (this.#willServe || this.#awaited.size === 0) return
    this.#willServe = true
    this.#later(0, () => this.#serve())
  }

  #serve (): void {
    this.#willServe = false
    this.#isServing = true
    for (const kind of [...this.#awaited]) {
      for (const queue of kind.queues) {
        for (let i = 0; i < turnsMax && queue.waiters.length > 0 && this.admits(kind, queue.lane); i++) {
          this.#awaited.delete(kind)
          this.#awaited.add(kind)
          this.serveSoon()
          // Every other turn goes to the newest, so a client that comes after a flood need not wait for all of it.
          const onTurn = queue.turns++ % 2 === 0 ? queue.waiters.shift()! : queue.waiters.pop()!
          onTurn()
        }
      }
      if (!kind.isAwaited) this.#awaited.delete(kind)
    }
    this.#isServing = false
  }

  checkLater (): void {
    if (this.#willCheck) return
    this.#willCheck = true
    this.#later(responseLimits.checkMs, () => this.#check())
  }

  #check (): void {
    this.#willCheck = false
    this.#checks++
    const isWanted = this.bytes >= this.allowedBytes
    for (const holder of this.holders) {
      holder.age()
      if (isWanted) holder.yieldAfter(responseLimits.stallChecks)
      else if (!this.isAmple) holder.yieldAfter(responseLimits.patientChecks)
    }
    for (const kind of this.#kinds.values()) {
      const isUsed = kind.isAwaited || (kind.open.size > 0 && this.#memory.isShort)
      if (this.#checks % this.#patienceWith(kind) === 0) kind.open.clear()
      if (kind.recentBytes === undefined) continue
      this.checkLater()
      if (isUsed) continue
      kind.recentBytes = kind.recentBytes > ordinaryBytesMax ? kind.recentBytes * 0.75 : undefined
    }
    if (this.holders.size + this.#awaited.size > 0) this.checkLater()
    this.serveSoon()
  }

  /** Returns how many checks lookups in flight count. A slow disk or thread must not let large ones pile up. */
  #patienceWith ({ recentBytes }: ResponseKind): number {
    const { stallChecks, patientChecks } = responseLimits
    if (recentBytes === undefined) return this.#memory.leftBytes < this.#memory.brinkBytes ? stallChecks : 1
    if (recentBytes <= lookupBytes.min) return 1
    return this.#memory.isShort ? patientChecks : stallChecks
  }

  close (): void {
    // The timers end with the network actor, whose connections close afterwards and must not start new ones.
    this.#willCheck = this.#willServe = true
    for (const end of this.#reports) end()
  }
}
