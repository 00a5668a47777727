/** The messages of a topic that a group has given up: this is what programs use; the modules that do the work are loaded by the first call. */
import { type CallOptions, messageProblem, optionsProblem, requireObject, topicProblem } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'
import type { OpenClient } from '../open-client.ts'
import type { Transaction } from '../transactions/transaction.ts'
import type { Choice, DeadLetterBox } from './dead-letter-box.ts'
import type { DeadLetter, FailedMessage, FailureInfo } from './failed-message.ts'
import type { FailureHandler } from './failure-handler.ts'
import { checkedPolicy, type CheckedPolicy, type RetryPolicy } from './retry-policy.ts'

/** Options of `client.deadLetters()`. */
export interface DeadLettersOptions {
  /** The consumers that failed. */
  readonly group: string
  /** The topic that they read. */
  readonly topic: string
  /** As for the consumer. `topicSuffix` says where the dead letters are; the rest counts for `handleFailedMessage`. */
  readonly retry?: RetryPolicy | undefined
}

/** Chooses the dead letters for which all of this is true. */
export interface DeadLetterFilter {
  /** As `list` shows them. */
  readonly ids?: readonly string[] | undefined
  /** The key of the message. */
  readonly key?: string | Uint8Array | undefined
  /** A part of the error's text. */
  readonly error?: string | undefined
}

/** Which dead letters a call is about. All must be asked for as such: a filter whose value is undefined by mistake is refused. */
export type DeadLetterChoice = DeadLetterFilter | { readonly all: true }

/** Options of `deadLetters.handleFailedMessage`. */
export interface HandleOptions {
  /** Puts the message away if this is committed: with the offset behind the message in it, none is lost or put away twice. */
  readonly transaction?: Transaction | undefined
}

const optionNames = ['group', 'topic', 'retry'] as const satisfies ReadonlyArray<keyof DeadLettersOptions>
const filterNames = ['ids', 'key', 'error'] as const satisfies ReadonlyArray<keyof DeadLetterFilter>
const idPattern = /^\d{1,9}-\d{1,15}$/

interface Opened {
  readonly box: DeadLetterBox
  readonly handler: FailureHandler
}

/** Shows the messages of a topic that a group has given up, tries them again, or drops them. Every failure is a `RingMQError`. */
export class DeadLetters {
  readonly #topic: string
  readonly #group: string
  readonly #policy: CheckedPolicy
  readonly #load: () => Promise<OpenClient>
  #opened: Promise<Opened> | undefined

  /** Programs get theirs from `client.deadLetters()`. @internal */
  constructor (options: DeadLettersOptions, load: () => Promise<OpenClient>) {
    requireObject('options', options, "{ group: 'billing', topic: 'orders' }")
    const { group, topic, retry } = options
    const problem = optionsProblem(options, optionNames) ?? topicProblem(topic)
    if (problem !== undefined) throw problem
    if (typeof group !== 'string' || group === '') throw invalidArgument('group', group, 'the name of a group')
    this.#topic = topic
    this.#group = group
    this.#policy = checkedPolicy(retry)
    this.#load = load
  }

  /**
   * Iterates over the dead letters, the oldest of each partition first.
   *
   * @example for await (const { id, error } of deadLetters.list({ error: 'no connection' })) console.log(id, error)
   */
  async *list (options: DeadLetterFilter & CallOptions = {}): AsyncGenerator<DeadLetter, void, undefined> {
    const { signal, ...filter } = options
    const isChosen = choiceOf(filter)
    const { box } = await this.#open()
    for await (const letter of box.letters(signal)) if (isChosen(letter)) yield letter
  }

  /** Returns a dead letter; undefined if there is none with this id, or no longer. */
  async show (id: string, options: CallOptions = {}): Promise<DeadLetter | undefined> {
    const [letter] = await this.#call(async () => await Array.fromAsync(this.list({ ids: [id], ...options })))
    return letter
  }

  /**
   * Has the group of the failed consumers try letters again, at once and with all their attempts. Others that read the topic do not get them.
   *
   * Each letter is tried again once, also if this is called twice at the same time or dies in between: then the rest is left for the next call.
   *
   * @returns how many letters
   * @throws RingMQError  PRODUCER_FENCED: another call has taken over
   * @example await deadLetters.redrive({ error: 'no connection' })
   */
  async redrive (choice: DeadLetterChoice, options: CallOptions = {}): Promise<number> {
    const isChosen = explicitChoice(choice)
    return await this.#call(async ({ box }) => await box.settle('redrive', isChosen, options.signal))
  }

  /**
   * Deletes letters.
   *
   * @returns how many
   * @throws RingMQError  PRODUCER_FENCED: another call has taken over
   *
   * @example await deadLetters.drop({ ids: ['0-17'] })
   */
  async drop (choice: DeadLetterChoice, options: CallOptions = {}): Promise<number> {
    const isChosen = explicitChoice(choice)
    return await this.#call(async ({ box }) => await box.settle('drop', isChosen, options.signal))
  }

  /**
   * Puts a message away that a consumer of another kind has failed to work on: into the topic of retries, or after the last attempt among the dead letters.
   * When this has resolved, the offset behind the message can be committed.
   *
   * @param message  as it was read, from the topic or from that of the retries
   * @param failure  what the work threw, or its text and time
   * @returns when the message is tried again; null if it is a dead letter now
   */
  async handleFailedMessage (
    message: FailedMessage,
    failure: Error | FailureInfo,
    options: HandleOptions = {}
  ): Promise<{ readonly due: Date | null }> {
    const problem = messageProblem(message) ?? optionsProblem(options, ['transaction'])
    if (problem !== undefined) throw problem
    return await this.#call(async ({ handler }) => await handler.handle(message, failure, options.transaction))
  }

  /** Runs a call of several steps, which the client finishes before it closes. */
  async #call<T> (call: (opened: Opened) => Promise<T>): Promise<T> {
    return await (await this.#load()).handlers.track(async () => await call(await this.#open()))
  }

  async #open (): Promise<Opened> {
    this.#opened ??= this.#load().then(async client => {
      const [{ DeadLetterBox }, { FailureHandler }, { retryNames }] = await Promise.all([
        import('./dead-letter-box.ts'),
        import('./failure-handler.ts'),
        import('./retry-names.ts')
      ])
      const names = retryNames(this.#topic, this.#group, this.#policy.topicSuffix)
      return { box: new DeadLetterBox(client, names), handler: new FailureHandler(client, names, this.#policy) }
    })
    return await this.#opened
  }
}

function explicitChoice (choice: DeadLetterChoice): Choice {
  if (
    typeof choice === 'object' && choice !== null && 'all' in choice && choice.all && Object.keys(choice).length === 1
  ) return () => true
  const isChosen = choiceOf(choice as DeadLetterFilter)
  if (Object.values(choice).every(value => value === undefined)) {
    throw invalidArgument('choice', choice, 'one that says which letters: { ids }, { key }, { error } or { all: true }')
  }
  return isChosen
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function choiceOf (filter: DeadLetterFilter): Choice {
  requireObject('filter', filter, "{ ids: ['0-17'] } or { error: 'no connection' }")
  const problem = optionsProblem(filter, filterNames)
  if (problem !== undefined) throw problem
  const { ids, key, error } = filter
  if (ids !== undefined && !(Array.isArray(ids) && ids.every(id => idPattern.test(id)))) {
    throw invalidArgument('ids', ids, "a list of ids as `list` shows them, such as ['0-17']")
  }
  if (key !== undefined && typeof key !== 'string' && !(key instanceof Uint8Array)) {
    throw invalidArgument('key', key, 'text or a Uint8Array')
  }
  if (error !== undefined && typeof error !== 'string') {
    throw invalidArgument('error', error, "a part of the error's text")
  }
  const [wantedIds, wantedKey] = [ids && new Set(ids), key === undefined ? undefined : Buffer.from(key)]
  return letter =>
    wantedIds?.has(letter.id) !== false && (wantedKey === undefined || letter.key?.equals(wantedKey) === true) &&
    (error === undefined || letter.error?.includes(error) === true)
}
