/**
 * Finds out whether a silent connection is dead or only slow, while that connection keeps waiting. Both look the same
 * from the inside, so a second connection measures how long the response should take. The first is given up only if a
 * retry would be quicker. The second carries none of the caller's work, so it cannot reorder or duplicate any.
 *
 * | what the second connection finds | what happens to the first |
 * |---|---|
 * | the request's stand-in gets a response, and the link is fast enough for the upload | it is given up |
 * | the same, but a request of this kind was cut off before | it waits longer than that one did |
 * | the upload may still be on its way, in buffers that hide its progress | it waits, and the test is repeated later |
 * | the link, the broker or this kind of request is slow, or nothing responds | it waits, and the test is repeated |
 * | nothing responds, and other brokers lead the partitions of this one | it is given up |
 */
import { systemClock } from '../../base/clock.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { retryDelayMs, startDeadline } from '../deadlines.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { sleep } from '../timers.ts'
import type { SentRequest } from './stand-ins.ts'

/** The first test starts after this share of the silence, so that its result is known when the silence is over. */
export const earlyShare = 0.75
/** The last test before the limit starts when less than this share of the silence is left. */
const lateShare = 0.1
/** A response is overdue after this multiple of the time that a test has predicted. */
const margin = 1.5
/** A sample of this share of an upload measures the link. A whole copy would halve the speed of the upload. */
const sampleShare = 1 / 32
const [sampleBytesMin, sampleBytesMax] = [4096, 32_000]
/** The part of a round trip that counts as distance. The rest may be a queue in front of a slow link. */
const distanceMsMax = 200

interface TestConnection {
  readonly hasResponded: boolean
  opened(): Promise<unknown>
  request(api: SentRequest['api'], version: number, request: SentRequest['request']): Promise<unknown>
  close(): void
}

export interface Suspect {
  /** When the silence began, on the monotonic clock. */
  readonly sinceMs: number
  /** The connection is kept for at least this long. */
  readonly silenceMs: number
  /** A quick stand-in does not end the connection before this much silence; see slow-requests.ts. */
  readonly allowedMs: number
  /** Takes the place of the oldest request in flight. */
  readonly standIn: SentRequest | undefined
  /** The bytes that the broker must receive before it can respond. */
  readonly uploadBytes: number
  redial(): TestConnection
  /** It never rejects. */
  isDeposed(): Promise<boolean>
  giveUp(): void
}

export class Suspicion {
  readonly #suspect: Suspect
  readonly #limitMs: number
  /** The connections of the tests. Each ends when it is silent itself, so there are only a few. */
  readonly #tests = new Set<TestConnection>()
  readonly #over = new AbortController()
  #refusals = 0
  #cancel: (() => void) | undefined

  constructor (suspect: Suspect) {
    this.#suspect = suspect
    this.#limitMs = suspect.sinceMs + suspect.silenceMs
    this.#investigate()
  }

  /** Stops all tests. Call it when the connection has heard from the broker, or has ended. */
  end (): void {
    this.#over.abort()
    this.#cancel?.()
    for (const connection of this.#tests) connection.close()
  }

  #investigate (): void {
    const [nowMs, { silenceMs }] = [systemClock.monotonicMs(), this.#suspect]
    const leftMs = this.#limitMs - nowMs
    // An outage may swallow the first test and end before the limit, so further tests halve the time that is left.
    this.#repeatAt(nowMs + (leftMs <= 0 ? silenceMs : leftMs > silenceMs * lateShare ? leftMs / 2 : leftMs))
    if (leftMs > 0 && [...this.#tests].some(({ hasResponded }) => hasResponded)) return
    const connection = this.#suspect.redial()
    this.#test(connection)
    this.#confirmIfFrozen(connection)
  }

  /** A healthy broker too may lead none of the partitions that the client knows, and coordinate its group. */
  async #confirmIfFrozen (connection: TestConnection): Promise<void> {
    responseMs(connection).catch(() => {})
    const waited = sleep(this.#suspect.silenceMs * (1 - earlyShare), this.#over.signal)
    const [isDeposed] = await Promise.all([this.#suspect.isDeposed(), waited])
    if (isDeposed && !connection.hasResponded) this.#confirm()
  }

  #repeatAt (atMs: number): void {
    if (this.#over.signal.aborted) return
    this.#cancel?.()
    this.#cancel = startDeadline(atMs, () => this.#investigate())
  }

  #confirm (): void {
    if (this.#over.signal.aborted) return
    this.end()
    this.#cancel = startDeadline(Math.max(this.#limitMs, systemClock.monotonicMs()), () => this.#suspect.giveUp())
  }

  /** It never rejects. */
  async #test (connection: TestConnection): Promise<void> {
    const { sinceMs, allowedMs, standIn, uploadBytes } = this.#suspect
    this.#tests.add(connection)
    try {
      await connection.opened()
      const neededMs = await uploadMs(connection, uploadBytes) + await responseMs(connection, standIn)
      const [dueMs, nowMs] = [sinceMs + Math.max(margin * neededMs, allowedMs), systemClock.monotonicMs()]
      if (dueMs <= Math.max(nowMs, this.#limitMs)) this.#confirm()
      // A single measurement may be far too high, so the next follows when the silence has doubled at the latest.
      else this.#repeatAt(Math.min(dueMs, nowMs + nowMs - sinceMs))
    } catch (error) {
      // A retry would be refused as well, so the first connection remains the only chance until the broker is back.
      const isRefused = error instanceof ConnectionError && error.code !== 'TIMEOUT'
      if (isRefused) this.#repeatAt(systemClock.monotonicMs() + retryDelayMs(++this.#refusals))
    } finally {
      this.#tests.delete(connection)
      connection.close()
    }
  }
}

/** Returns an ApiVersions request of about this size. Brokers ignore the version of the client's software. */
const padded = (bytes: number): SentRequest => ({
  api: apiVersions,
  version: 3,
  request: { ...ownSoftware, clientSoftwareVersion: ' '.repeat(bytes) }
})

async function responseMs (connection: TestConnection, { api, version, request } = padded(0)): Promise<number> {
  const startMs = systemClock.monotonicMs()
  await connection.request(api, version, request)
  return systemClock.monotonicMs() - startMs
}

/** Estimates how long an upload takes, from the time that a sample adds to two round trips. */
async function uploadMs (connection: TestConnection, bytes: number): Promise<number> {
  if (bytes <= sampleBytesMin) return 0
  const sampleBytes = Math.min(Math.max(Math.ceil(bytes * sampleShare), sampleBytesMin), sampleBytesMax)
  const beforeMs = Math.min(await responseMs(connection), await responseMs(connection))
  const sampleMs = await responseMs(connection, padded(sampleBytes))
  // A rate limiter may let the sample pass at once, and hold back what follows it.
  const afterMs = await responseMs(connection)
  // Jitter must not make the link seem fast, so only the quickest round trip is subtracted.
  const distanceMs = Math.min(beforeMs, sampleMs, afterMs, distanceMsMax)
  return (sampleMs + afterMs - 2 * distanceMs) * bytes / sampleBytes
}
