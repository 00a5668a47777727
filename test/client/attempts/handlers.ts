/** Handlers that throw, hang and recover. With the same options, every kind of worker must treat them alike. */
import { once } from 'node:events'
import type { Test } from 'tap'
import { type MessageContext, PermanentError, TryAgainError } from '../../../src/index.ts'
import { until } from '../../support/until.ts'

export type Context = Pick<MessageContext, 'cutoff' | 'postpone'>

interface Row {
  /** @param call  counts the handler's calls from 1 */
  readonly handler: (call: number, context: Context) => unknown
  readonly attempts: readonly number[]
  readonly isGivenUp?: boolean
}

export const policy = { retries: 2, backOff: '20ms', timeout: '200ms', onError: () => {} } as const

function fail (error = new Error('no')): never {
  throw error
}
const timedOut = async ({ cutoff }: Context): Promise<unknown> => await once(cutoff, 'abort')

/** These handlers do not wait for their timeout, and use only the waits that a `backOff` function can choose. */
const quickRows: Record<string, Row> = {
  'succeeds': { handler: () => {}, attempts: [1] },
  'recovers at the last attempt': { handler: call => call < 3 && fail(), attempts: [1, 2, 3] },
  'always throws': { handler: () => fail(), attempts: [1, 2, 3], isGivenUp: true },
  'finds bad data': { handler: () => fail(new PermanentError('bad')), attempts: [1], isGivenUp: true },
  'finds bad data at a retry': {
    handler: call => fail(call === 1 ? undefined : new PermanentError('bad')),
    attempts: [1, 2],
    isGivenUp: true
  },
  'outlasts an outage': { handler: (call, { postpone }) => call < 6 && postpone('10ms'), attempts: [1, 1, 1, 1, 1, 1] },
  'postpones between failures': {
    handler: (call, { postpone }) => call % 2 === 0 ? postpone(new Date(0)) : fail(),
    attempts: [1, 2, 2, 3, 3],
    isGivenUp: true
  },
  'postpones and then throws': {
    handler: async (call, { postpone }) => call === 1 && await postpone('10ms').then(() => fail(new PermanentError())),
    attempts: [1, 1]
  },
  'postpones by an invalid delay': {
    handler: (_, { postpone }) => postpone('soon' as never),
    attempts: [1, 2, 3],
    isGivenUp: true
  }
}

const rows: Record<string, Row> = {
  ...quickRows,
  'throws a TryAgainError': { handler: call => call < 5 && fail(new TryAgainError('down')), attempts: [1, 1, 1, 1, 1] },
  'always times out': {
    handler: (_, context) => timedOut(context).then(() => fail()),
    attempts: [1, 2, 3],
    isGivenUp: true
  },
  'returns after its timeout': { handler: (_, context) => timedOut(context), attempts: [1, 2, 3], isGivenUp: true },
  'finds bad data after its timeout': {
    handler: (_, context) => timedOut(context).then(() => fail(new PermanentError('bad'))),
    attempts: [1],
    isGivenUp: true
  },
  'postpones after its timeout': {
    handler: (call, context) => call === 1 && timedOut(context).then(() => context.postpone(0)),
    attempts: [1, 1]
  },
  'hangs once and ignores its signal': { handler: call => call === 1 && new Promise(() => {}), attempts: [1, 2] }
}

export const handlerNames = Object.keys(rows)
export const quickHandlerNames = Object.keys(quickRows)

export class Handlers {
  readonly #names: readonly string[]
  readonly #attempts = Object.fromEntries(handlerNames.map(name => [name, [] as number[]]))

  constructor (names = handlerNames) {
    this.#names = names
  }

  /** Whether each handler has had its last call. */
  get isCalled (): boolean {
    return this.#names.every(name => this.#attempts[name]!.length >= rows[name]!.attempts.length)
  }

  /** How many of the handlers must be given up. */
  get givenUpCount (): number {
    return this.#names.filter(name => rows[name]!.isGivenUp).length
  }

  /** It copies the context, as a framework's wrapper may. */
  run (name: string, attempt: number, context: Context): unknown {
    return rows[name]!.handler(this.#attempts[name]!.push(attempt), { ...context })
  }

  /** @param givenUp  resolves with the names of the dead letters or buried jobs, or undefined while work is left */
  async judge (t: Test, givenUp: () => Promise<string[] | undefined>): Promise<void> {
    await until(async () => this.isCalled && await givenUp() !== undefined, 'all work has ended')
    const names = (await givenUp())!
    t.strictSame(
      this.#names.map(name => [name, this.#attempts[name], names.filter(other => other === name).length]),
      this.#names.map(name => [name, rows[name]!.attempts, rows[name]!.isGivenUp === true ? 1 : 0])
    )
  }
}
