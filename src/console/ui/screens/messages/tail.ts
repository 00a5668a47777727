/** Follows the new messages of a topic. Each is listed once or counted, through lost connections and stops. */
import { useEffect, useState } from 'preact/hooks'
import type { Gap } from '../../../api/schemas/common.ts'
import type { Message } from '../../../api/schemas/messages.ts'
import { heartbeatMs } from '../../../api/schemas/endpoint.ts'
import { api, type QueryFor } from '../../state/api.ts'
import { nowMs } from '../../state/clock.ts'
import { useMe } from '../../state/me.ts'
import { useSource } from '../../state/polling.ts'
import { Problem, send } from '../../state/request.ts'
import { urlOf } from '../../text/command.ts'
import { sentence } from '../../text/format.ts'
import { addGaps } from './gaps.ts'

export interface TailState {
  /** The newest message comes first. */
  readonly messages: readonly Message[]
  /** The number of messages that have arrived, with those that no longer fit into the list. */
  readonly received: number
  /** The number of offsets that the broker has skipped, by its reason. */
  readonly skipped: Readonly<Record<string, number>>
  /** The messages that could not be judged. */
  readonly gaps: readonly Gap[]
  readonly isRecreated?: boolean
  readonly isConnected?: boolean
  readonly problem?: Problem | undefined
  /** When the stream was last known to work. */
  readonly loadedMs?: number | undefined
}

type Selection = Omit<QueryFor<'GET /topics/:topic/messages/tail'>, 'rate' | 'cursor'>

/** The list holds this many messages, so more than that within a second could never be seen. */
export const tailMessagesMax = 500
const renderMs = 400
const reconnectMs = 3000
const silenceMsMax = 3 * heartbeatMs
const fresh: TailState = { messages: [], received: 0, skipped: {}, gaps: [] }

const callOf = (topic: string, query: Selection & { cursor?: string | undefined }) =>
  api('GET /topics/:topic/messages/tail', { topic, query: { ...query, rate: tailMessagesMax } })

class Tail {
  state = fresh
  readonly key: string
  readonly #topic: string
  readonly #query: Selection
  #cursor: string | undefined

  constructor (key: string, topic: string, query: Selection) {
    this.key = key
    this.#topic = topic
    this.#query = query
  }

  /** Continues where it has stopped, and connects again after each failure, until the signal is aborted. */
  async follow (signal: AbortSignal): Promise<void> {
    this.#update({ isConnected: false, problem: undefined })
    while (!signal.aborted) {
      const problem = await this.#connect(signal).catch((error: unknown) => Problem.from(error))
      if (signal.aborted) return
      if (problem.status === 409 && this.#cursor !== undefined) {
        // The offsets of the listed messages now belong to others.
        this.state = { ...fresh, isRecreated: true }
        this.#cursor = undefined
        continue
      }
      this.#update({ isConnected: false, problem })
      await new Promise(resolve => setTimeout(resolve, reconnectMs))
    }
  }

  /** Returns what has ended the stream. */
  async #connect (signal: AbortSignal): Promise<Problem> {
    const [topic, cursor] = [this.#topic, this.#cursor]
    const query = { ...this.#query, cursor, from: this.state.isRecreated ? 'earliest' : cursor ? undefined : 'latest' }
    // Try an ordinary request first. EventSource does not say why it failed, and if it gets a 401, the browser opens a
    // password prompt.
    const { incomplete } = await send(
      api('GET /topics/:topic/messages', { topic, query: { ...query, limit: 1 } }),
      signal
    )
    signal.throwIfAborted()
    const source = new EventSource(urlOf(callOf(topic, query)))
    const { promise: ended, resolve: end } = Promise.withResolvers<Problem>()
    const cause = incomplete.find(gap => gap.messages === undefined)?.detail ?? 'the stream was interrupted'
    const interrupt = (): void => end(new Problem(0, sentence(`${cause}; the tail will continue where it stopped`)))
    let silence = setTimeout(interrupt, silenceMsMax)
    const on = <Data>(name: string, apply: (data: Data, state: TailState) => Partial<TailState> | void): void =>
      source.addEventListener(name, event => {
        clearTimeout(silence)
        silence = setTimeout(interrupt, silenceMsMax)
        this.#cursor = event.lastEventId || this.#cursor
        this.#update({ loadedMs: nowMs(), ...apply(JSON.parse(event.data), this.state) })
      })
    on('heartbeat', () => {})
    on('ready', () => ({ isConnected: true, problem: undefined }))
    on<Message>('message', (message, { messages, received }) => ({
      messages: [message, ...messages.slice(0, tailMessagesMax - 1)],
      received: received + 1
    }))
    on<Gap | { offsets: number, detail: string }>('skipped', (event, { gaps, skipped }) =>
      'code' in event
        ? { gaps: addGaps(gaps, [event]) }
        : { skipped: { ...skipped, [event.detail]: (skipped[event.detail] ?? 0) + event.offsets } })
    // Only the next request can tell whether a conflict means a new topic.
    on<{ detail: string }>('problem', ({ detail }) => end(new Problem(0, sentence(detail))))
    source.onerror = interrupt
    signal.addEventListener('abort', interrupt)
    return await ended.finally(() => {
      source.close()
      clearTimeout(silence)
      signal.removeEventListener('abort', interrupt)
    })
  }

  #update (changes: Partial<TailState>): void {
    this.state = { ...this.state, ...changes }
  }
}

/** The last tail outlives its view, which goes when the user stops it, or while its topic is missing. */
let last: Tail | undefined

/**
 * Streams a topic's new messages. The list is frozen while `isHeld` returns true, so that the user can read it.
 * @returns the state, and the number of messages that have arrived since the list was frozen
 */
export function useTail (topic: string, query: Selection, isHeld: () => boolean): [TailState, number] {
  const call = callOf(topic, query)
  const key = `${useMe().principal} ${urlOf(call)}`
  if (last?.key !== key) last = new Tail(key, topic, query)
  const tail = last
  const [[listed, state], setShown] = useState<[TailState, TailState]>([fresh, fresh])
  useEffect(() => {
    const controller = new AbortController()
    tail.follow(controller.signal)
    setShown([tail.state, tail.state])
    const timer = setInterval(() =>
      setShown(shown => {
        const [list, { state }] = [shown[0], tail]
        const next = isHeld() && list.isRecreated === state.isRecreated ? list : state
        return next === list && state === shown[1] ? shown : [next, state]
      }), renderMs)
    return () => {
      controller.abort()
      clearInterval(timer)
    }
  }, [tail])
  const { problem, loadedMs } = state
  useSource(call, { data: loadedMs && state.messages, problem, loadedMs })
  return [{ ...state, messages: listed.messages, received: listed.received }, state.received - listed.received]
}
