/** Follows the new messages of a topic. */
import { useEffect, useState } from 'preact/hooks'
import type { Gap } from '../../../api/schemas/common.ts'
import type { Message } from '../../../api/schemas/messages.ts'
import { api } from '../../state/api.ts'
import { Problem, send } from '../../state/request.ts'
import { type Call, urlOf } from '../../text/command.ts'
import { addGaps } from './gaps.ts'

export interface Tail {
  /** The newest message comes first. */
  readonly messages: readonly Message[]
  /** The number of offsets that the broker skipped, because messages arrive faster than the page shows them. */
  readonly skipped: number
  /** The messages that could not be judged. */
  readonly gaps?: readonly Gap[]
  readonly isConnected: boolean
  readonly problem?: Problem | undefined
}

export const tailMessagesMax = 500
const renderMs = 400
const reconnectMs = 3000

/** Streams a topic's new messages. The list is frozen while `isHeld` returns true, so that the user can read it. */
export function useTail (topic: string, call: Call, isHeld: () => boolean): Tail {
  const [shown, setShown] = useState<Tail>({ messages: [], skipped: 0, isConnected: false })
  useEffect(() => {
    const controller = new AbortController()
    let tail: Tail = { messages: [], skipped: 0, isConnected: false }
    let source: EventSource | undefined
    let cursor: string | undefined
    let reconnectTimer: ReturnType<typeof setTimeout> | undefined

    const interrupt = (problem: Problem): void => {
      source?.close()
      if (controller.signal.aborted) return
      tail = { ...tail, isConnected: false, problem }
      reconnectTimer = setTimeout(connect, reconnectMs)
    }
    const on = <Data>(name: string, apply: (data: Data) => Partial<Tail>): void =>
      source!.addEventListener(name, event => {
        cursor = event.lastEventId || cursor
        tail = { ...tail, ...apply(JSON.parse(event.data || '{}')) }
      })
    const connect = async (): Promise<void> => {
      try {
        // Check access with an ordinary request first. EventSource does not say why it failed, and if it gets a 401,
        // the browser opens a password prompt.
        await send(
          api('GET /topics/:topic/messages', { topic, query: { from: 'latest', limit: 1 } }),
          controller.signal
        )
      } catch (error) {
        return interrupt(Problem.from(error))
      }
      if (controller.signal.aborted) return
      source = new EventSource(urlOf({ ...call, query: { ...call.query, cursor } }))
      on('ready', () => ({ isConnected: true, problem: undefined }))
      on<Message>('message', message => ({ messages: [message, ...tail.messages.slice(0, tailMessagesMax - 1)] }))
      on<Gap | { offsets: number }>(
        'skipped',
        event =>
          'code' in event ? { gaps: addGaps(tail.gaps ?? [], [event]) } : { skipped: tail.skipped + event.offsets }
      )
      on<{ status: number, detail: string }>('problem', ({ status, detail }) => ({
        problem: new Problem(status, detail)
      }))
      source.onerror = () =>
        interrupt(
          tail.problem ??
            new Problem(0, 'The stream was interrupted. The console reconnects, and continues where it stopped.')
        )
    }

    connect()
    const renderTimer = setInterval(
      () => setShown(previous => isHeld() ? { ...tail, messages: previous.messages } : tail),
      renderMs
    )
    return () => {
      controller.abort()
      source?.close()
      clearTimeout(reconnectTimer)
      clearInterval(renderTimer)
    }
  }, [urlOf(call)])
  return shown
}
