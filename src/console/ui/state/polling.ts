/** Loads the data of a view, and refreshes it while the view is visible. */
import { useLayoutEffect, useMemo } from 'preact/hooks'
import type { Gap } from '../../api/schemas/common.ts'
import type { Call } from '../text/command.ts'
import { count } from '../text/format.ts'
import { nowMs } from './clock.ts'
import { loginsOffered, Problem, send } from './request.ts'
import { Store, useStore } from './store.ts'

/** After a failed refresh, both `data` and `problem` are set: the data is stale. */
export interface Polled<Data> {
  readonly data?: Data | undefined
  readonly problem?: Problem | undefined
  readonly loadedMs?: number | undefined
}

export interface List {
  readonly items: readonly unknown[]
  readonly cursor?: string | null
  readonly total?: number
  readonly incomplete?: readonly Gap[]
}

export const refreshMs = 5000
const slowMs = 8000
/** The most pages of a list that are loaded. If more exist, the result has a gap with the code `CUT`. */
const pagesMax = 20
/** A longer list is cut after its first page, because the broker collects the whole list again for each page. */
const wholeItemsMax = 5000

/** A source of what the page shows: a poll, or a view that loads its own data. */
interface Source {
  readonly state: { readonly value: Polled<unknown> }
  readonly call: Call
  readonly options: PollOptions
  refresh(): unknown
}

/** The page uses these to say how fresh it is, and to show the view as curl commands. */
export const polls = new Store<readonly Source[]>([])

interface PollOptions {
  /** True if the poll loads something other than the screen's main data. The view's curl commands leave it out. */
  readonly isBackground?: boolean
  /** Whether the response is a paginated list, whose pages are all fetched and joined. */
  readonly isWholeList?: boolean
  /** The poll ends with its first success. Unless it is in the background, the page then says when that was. */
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
    return await loadList(this.call as Call<List>, signal) as Data
  }
}

async function loadList (call: Call<List>, signal: AbortSignal): Promise<List> {
  let page = await send(call, signal)
  const [items, incomplete] = [[...page.items], [...page.incomplete ?? []]]
  for (let pages = 1; page.cursor && pages < pagesMax && (page.total ?? 0) <= wholeItemsMax; pages++) {
    page = await send({ ...call, query: { ...call.query, cursor: page.cursor } }, signal)
    items.push(...page.items)
    incomplete.push(...page.incomplete ?? [])
  }
  // A route without pages cuts its list at the limit.
  if (page.cursor === undefined ? items.length === call.query?.limit && items.length !== page.total : page.cursor) {
    const ofTotal = page.total === undefined ? '' : ` of ${count(page.total)}`
    incomplete.unshift({ code: 'CUT', detail: `the list is cut after ${count(items.length)}${ofTotal} entries` })
  }
  return { ...page, items, incomplete }
}

/** Sends `call` periodically and returns its latest result. If `call` is undefined, the result stays empty. */
export function usePolled<Data> (call: Call<Data> | undefined, options: PollOptions = {}): Polled<Data> {
  const poll = useMemo(() => call && new Poll(call, options), [JSON.stringify(call)])
  useLayoutEffect(() => {
    if (poll === undefined) return
    const remove = add(poll)
    poll.refresh()
    return () => {
      poll.stop()
      remove()
    }
  }, [poll])
  return useStore<Polled<Data>>(poll?.state ?? nothing)
}

/** Lets the page report on a view that loads its own data, such as a search or a stream, as it does on a poll. */
export function useSource (call: Call, value: Polled<unknown>, options: PollOptions = {}): void {
  useLayoutEffect(
    () => add({ call, state: { value }, options, refresh () {} }),
    [JSON.stringify(call), value.loadedMs, value.problem]
  )
}

/** Returns the function that removes it. */
function add (source: Source): () => void {
  polls.set([...polls.value, source])
  return () => polls.set(polls.value.filter(other => other !== source))
}

/** Polls all pages of a list. */
export function useList<Data extends List> (call: Call<Data> | undefined): Polled<Data> {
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
  const check = (): void => isSelecting.set(getSelection()?.isCollapsed === false && String(getSelection()) !== '')
  document.addEventListener('selectionchange', check)
  // No event reports that the selected text has left the page, as it does when a drawer closes.
  new MutationObserver(() => isSelecting.value && check()).observe(document.body, { childList: true, subtree: true })
  document.addEventListener('visibilitychange', () => document.hidden || refreshAll())
}
