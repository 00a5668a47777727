/** The public API for the messages that a group has given up on. The first call loads the implementation. */
import { copyArgument } from '../../base/copy-argument.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'
import { isUint8Array } from '../../base/host/realms.ts'
import {
  type CallOptions,
  messageProblem,
  optionsProblem,
  requireGroup,
  requireKnownOptions,
  requireObject,
  requireTopic,
  withPlainHeaders
} from '../arguments.ts'
import { Deserializer, type DeserializerOptions, type Deserializers } from '../consumer/deserializers.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { OpenClient } from '../open-client.ts'
import type { Transaction } from '../transactions/transaction.ts'
import type { Choice, DeadLetterBox } from './dead-letter-box.ts'
import type { DeadLetter, FailedMessage, FailureInfo } from './failed-message.ts'
import type { FailureHandler } from './failure-handler.ts'
import { checkedPolicy, type CheckedPolicy, type RetryPolicy } from './retry-policy.ts'
import { copyMessage } from '../producer/copy-message.ts'
import { warn } from '../warnings.ts'

/** Options of `client.deadLetters()`. */
export interface DeadLettersOptions {
  /** The consumer group that failed to process the messages. */
  readonly group: string
  /** The topic that the group read the messages from. */
  readonly topic: string
  /**
   * The consumer's retry policy. `topicSuffix` locates the dead-letter topic, and the other fields apply to
   * `handleFailedMessage`.
   */
  readonly retry?: RetryPolicy | undefined
}

/** Selects the dead letters that match all of the given fields. */
export interface DeadLetterFilter {
  /** The ids of the dead letters to select. `list` returns these ids. */
  readonly ids?: readonly string[] | undefined
  /** The key of the message. */
  readonly key?: string | Uint8Array | undefined
  /** A substring of the error text. */
  readonly error?: string | undefined
}

/**
 * Selects the dead letters for a call. To select all, pass `{ all: true }`. An empty filter is rejected, so a value
 * that is undefined by mistake cannot select everything.
 */
export type DeadLetterChoice = DeadLetterFilter | { readonly all: true }

/** Options of `deadLetters.handleFailedMessage`. */
export interface HandleOptions {
  /**
   * Stores the message as part of this transaction. If the transaction also commits the offset after the message, the
   * message is neither lost nor stored twice.
   */
  readonly transaction?: Transaction | undefined
}

const optionNames = ['group', 'topic', 'retry'] as const satisfies ReadonlyArray<
  keyof DeadLettersOptions
>
const filterNames = ['ids', 'key', 'error'] as const satisfies ReadonlyArray<keyof DeadLetterFilter>
const idPattern = /^\d{1,9}-\d{1,15}$/

interface Opened {
  readonly box: DeadLetterBox
  readonly handler: FailureHandler
}

/**
 * Lists, resends (redrives) and drops a topic's messages that a group gave up on. All errors are `RingMQError`s, with
 * the code `NOT_FOUND` for an unknown group or topic.
 */
export class DeadLetters<Key = Buffer, Value = Buffer> {
  readonly #options: DeadLettersOptions
  readonly #policy: CheckedPolicy
  readonly #deserializer: Deserializer<Key, Value>
  readonly #load: () => Promise<OpenClient>
  #opened: Promise<Opened> | undefined

  /** Get an instance from `client.deadLetters()`. @internal */
  constructor (
    options: DeadLettersOptions,
    load: () => Promise<OpenClient>,
    types: DeserializerOptions<Key, Value> = {}
  ) {
    requireObject('options', options, "{ group: 'billing', topic: 'orders' }")
    const { group, topic, retry } = options
    requireKnownOptions(options, optionNames)
    requireTopic(topic)
    requireGroup(group)
    this.#options = { group, topic, retry: copyArgument(retry) }
    this.#policy = checkedPolicy(retry)
    this.#deserializer = new Deserializer(types, error => warn(String(error)))
    this.#load = load
  }

  /**
   * Returns the same dead letters with converted keys and values, instead of bytes. Pass your consumer's
   * `deserializers`.
   *
   * @example for await (const { value } of deadLetters.withDeserializers({ value: String }).list()) console.log(value)
   */
  withDeserializers<K = Buffer, V = Buffer> (
    deserializers: Deserializers<K | PromiseLike<K>, V | PromiseLike<V>>
  ): DeadLetters<K, V> {
    return new DeadLetters<K, V>(this.#options, this.#load, { deserializers })
  }

  /**
   * Iterates over the dead letters, the oldest of each partition first. A letter that the deserializers reject is
   * listed too, with the field `unreadable`.
   *
   * @example for await (const { id, error } of deadLetters.list({ error: 'no connection' })) console.log(id, error)
   */
  async *list (options: DeadLetterFilter & CallOptions = {}): AsyncGenerator<DeadLetter<Key, Value>, void, undefined> {
    const { signal, ...filter } = options
    const isChosen = choiceOf(filter)
    const { box } = await this.#open()
    for await (const letter of box.letters(signal)) if (isChosen(letter)) yield await this.#typed(letter, signal)
  }

  /** Returns the dead letter with this id, or undefined if it does not exist or was already redriven or dropped. */
  async show (id: string, options: CallOptions = {}): Promise<DeadLetter<Key, Value> | undefined> {
    requireKnownOptions(options, ['signal'])
    const letters = this.list({ ids: [id], ...options })
    const [letter] = await this.#call(async () => await Array.fromAsync(letters))
    return letter
  }

  /**
   * Sends dead letters back to the group that failed on them, for immediate delivery and with a fresh set of attempts.
   * Other groups that read the topic do not get them.
   *
   * Each letter is redriven only once, even with concurrent calls. If a call crashes midway, the remaining letters are
   * left for the next call.
   *
   * @returns the number of letters redriven
   * @throws RingMQError  PRODUCER_FENCED if a concurrent call has taken over
   * @example await deadLetters.redrive({ error: 'no connection' })
   */
  async redrive (choice: DeadLetterChoice, options: CallOptions = {}): Promise<number> {
    const isChosen = explicitChoice(choice)
    requireKnownOptions(options, ['signal'])
    const { signal } = options
    return await this.#call(async ({ box }) => await box.settle('redrive', isChosen, signal))
  }

  /**
   * Deletes dead letters.
   *
   * @returns the number of letters deleted
   * @throws RingMQError  PRODUCER_FENCED if a concurrent call has taken over
   *
   * @example await deadLetters.drop({ ids: ['0-17'] })
   */
  async drop (choice: DeadLetterChoice, options: CallOptions = {}): Promise<number> {
    const isChosen = explicitChoice(choice)
    requireKnownOptions(options, ['signal'])
    const { signal } = options
    return await this.#call(async ({ box }) => await box.settle('drop', isChosen, signal))
  }

  /**
   * Stores a message that a consumer other than `RetryingConsumer` failed to process. The message goes to the retry
   * topic, or to the dead-letter topic after its last attempt or a `PermanentError`. Once the call resolves, you can
   * commit the offset after the message.
   *
   * @param message  the message as it was read from the original topic or the retry topic
   * @param failure  the error that the handler threw, or its text and time
   * @returns the time of the next attempt as `due`, which is null if the message is now a dead letter
   */
  async handleFailedMessage (
    message: FailedMessage,
    failure: Error | FailureInfo,
    options: HandleOptions = {}
  ): Promise<{ readonly due: Date | null }> {
    message = withPlainHeaders(message)
    const problem = messageProblem(message) ?? optionsProblem(options, ['transaction'])
    if (problem !== undefined) throw problem
    const [copy, reason, { transaction }] = [copyMessage(message), copyArgument(failure), options]
    return await this.#call(async ({ handler }) => await handler.handle(copy, reason, this.#policy, transaction))
  }

  /** A deserializer's failure does not end the list, because it is often the reason for the letter. */
  async #typed (letter: DeadLetter, signal: AbortSignal | undefined): Promise<DeadLetter<Key, Value>> {
    const { timeoutMs } = (await this.#load()).router.cluster
    try {
      const converted = this.#deserializer.one(letter)
      if (typeof converted !== 'function') return converted
      const late = timeoutSignal(timeoutMs)
      const typed = await converted(signal === undefined ? late : AbortSignal.any([signal, late]))
      if (typed !== undefined) return typed
    } catch (error) {
      const { key, value } = letter
      return { ...letter, key: null, value: null, unreadable: { error: error as RingMQError, key, value } }
    }
    signal?.throwIfAborted()
    throw new RingMQError('TIMEOUT', `a deserializer gave no result within ${timeoutMs} ms`, { canRetry: true })
  }

  /** Runs `call`, and makes the client's `close` wait until all of its requests have finished. */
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
      const names = retryNames(this.#options.topic, this.#options.group, this.#policy.topicSuffix)
      return { box: new DeadLetterBox(client, names), handler: new FailureHandler(client, names) }
    })
    return await this.#opened
  }
}

function explicitChoice (choice: DeadLetterChoice): Choice {
  if (typeof choice === 'object' && choice !== null && 'all' in choice && choice.all) {
    const other = Object.keys(choice).find(name => name !== 'all')
    if (other === undefined) return () => true
    throw new RingMQError('INVALID_ARGUMENT', `there is no option ${other} beside all, which selects every letter`)
  }
  const isChosen = choiceOf(choice as DeadLetterFilter)
  if (Object.values(choice).every(value => value === undefined)) {
    throw invalidArgument('choice', choice, 'a selection of letters: { ids }, { key }, { error } or { all: true }')
  }
  return isChosen
}

/** Turns a filter into a predicate on dead letters. It throws INVALID_ARGUMENT if the filter is invalid. */
export function choiceOf (filter: DeadLetterFilter): Choice {
  requireObject('filter', filter, "{ ids: ['0-17'] } or { error: 'no connection' }")
  requireKnownOptions(filter, filterNames)
  const { ids, key, error } = filter
  if (ids !== undefined && !(Array.isArray(ids) && ids.every(id => idPattern.test(id)))) {
    throw invalidArgument('ids', ids, "a list of ids as `list` shows them, such as ['0-17']")
  }
  if (key !== undefined && typeof key !== 'string' && !isUint8Array(key)) {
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
