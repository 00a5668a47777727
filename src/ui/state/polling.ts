/** Loads the data of a view, and refreshes it while the view is visible. */
import { useLayoutEffect, useMemo } from 'preact/hooks'
import type { Call } from '../text/command.ts'
import { nowMs } from './clock.ts'
import { loginsOffered, Problem, send } from './request.ts'
import { Store, useStore } from './store.ts'

/** After a failed refresh, both `data` and `problem` are set: the data is stale. */
export interface Polled<Data> {
  readonly data?: Data | undefined
  readonly problem?: Problem | undefined
  readonly loadedMs?: number | undefined
}

export const refreshMs = 5000
const slowMs = 8000
/** The most pages of a list that are loaded. If more exist, the result keeps a cursor, so the screen can tell. */
const pagesMax = 20

/** The active polls. The page uses them for its Live/Stale indicator and to show the view as curl commands. */
export const polls = new Store<ReadonlyArray<Poll<unknown>>>([])

interface PollOptions {
  /** True if the poll loads something other than the screen's main data. The view's curl commands leave it out. */
  readonly isBackground?: boolean
  /** Whether the response is a paginated list, whose pages are all fetched and joined. */
  readonly isWholeList?: boolean
  /** The response never changes, so the poll ends with its first success. */
  readonly isConstant?: boolean
}

class Poll<Data> {
  readonly state = new Store<Polled<Data>>({})
  readonly call: Call<Data>
  readonly options: PollOptions
  #controller = new AbortController()
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor (call: Call<Data>, options: PollOptions) {
    this.call = call
    this.options = options
  }

  /** Loads the data, and only then schedules the next refresh, so that requests to a slow broker do not pile up. */
  async refresh (): Promise<void> {
    this.stop()
    const { signal } = this.#controller = new AbortController()
    // Mark the data as stale if the response is slow. Otherwise a hung broker would look live until the timeout.
    this.#timer = setTimeout(() => {
      if (this.state.value.data === undefined) return
      this.#publish({ ...this.state.value, problem: new Problem(0, 'The broker is slow to respond.') })
    }, slowMs)
    const next = await this.#load(signal).then(
      (data): Polled<Data> => ({ data, loadedMs: nowMs() }),
      (error: unknown): Polled<Data> => {
        const problem = Problem.from(error)
        // After a failure the old data stays on screen as stale, unless it is now forbidden (403) or deleted (404).
        return [403, 404].includes(problem.status) ? { problem } : { ...this.state.value, problem }
      }
    )
    if (signal.aborted) return
    clearTimeout(this.#timer)
    this.#publish(next)
    if (!this.options.isConstant || next.problem !== undefined) this.#schedule()
  }

  stop (): void {
    this.#controller.abort()
    clearTimeout(this.#timer)
  }

  #publish (state: Polled<Data>): void {
    this.state.set(state)
    polls.set([...polls.value])
  }

  #schedule (): void {
    this.#timer = setTimeout(() => {
      if (document.hidden || isSelecting.value || loginsOffered.value !== undefined) this.#schedule()
      else this.refresh()
    }, refreshMs)
  }

  async #load (signal: AbortSignal): Promise<Data> {
    if (!this.options.isWholeList) return await send(this.call, signal)
    const call = this.call as Call<{ items: unknown[], cursor: string | null }>
    let list = await send(call, signal)
    for (let pages = 1; list.cursor && pages < pagesMax; pages++) {
      const page = await send({ ...call, query: { ...call.query, cursor: list.cursor } }, signal)
      list = { ...page, items: [...list.items, ...page.items] }
    }
    return list as Data
  }
}

/** Sends `call` periodically and returns its latest result. If `call` is undefined, the result stays empty. */
export function usePolled<Data> (call: Call<Data> | undefined, options: PollOptions = {}): Polled<Data> {
  const poll = useMemo(() => call && new Poll(call, options), [JSON.stringify(call)])
  useLayoutEffect(() => {
    if (poll === undefined) return
    polls.set([...polls.value, poll as Poll<unknown>])
    poll.refresh()
    return () => {
      poll.stop()
      polls.set(polls.value.filter(other => other !== poll))
    }
  }, [poll])
  return useStore<Polled<Data>>(poll?.state ?? nothing)
}

/** Polls all pages of a list. */
export function useList<Data extends { cursor: string | null }> (call: Call<Data> | undefined): Polled<Data> {
  return usePolled(call, { isWholeList: true })
}

const nothing = new Store<Polled<never>>({}) as Store<never>

/** Counts the user's successful actions. Views that do not poll watch this counter to know when to reload. */
export const actionsDone = new Store(0)

export function refreshAll (): void {
  for (const poll of polls.value) poll.refresh()
}

/** Refreshes pause while text is selected, because a changed or moved row would lose the selection. */
export const isSelecting = new Store(false)

export function watchDocument (): void {
  document.addEventListener('selectionchange', () => isSelecting.set(getSelection()?.isCollapsed === false))
  document.addEventListener('visibilitychange', () => document.hidden || refreshAll())
}
