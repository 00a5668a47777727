/** Searches a topic. Each request searches for a few seconds, and the next continues from the cursor it returns. */
import { useEffect, useLayoutEffect, useMemo } from 'preact/hooks'
import type { Gap } from '../../../api/schemas/common.ts'
import type { Message, SearchResult } from '../../../api/schemas/messages.ts'
import { nowMs } from '../../state/clock.ts'
import { refreshMs, useSource } from '../../state/polling.ts'
import { Problem, send } from '../../state/request.ts'
import { Store, useStore } from '../../state/store.ts'
import type { Call } from '../../text/command.ts'
import { addGaps } from './gaps.ts'

export interface Progress {
  readonly messages: readonly Message[]
  /** How many offsets have been searched, and how many remain. */
  readonly scanned: number
  readonly remaining: number
  readonly isRunning: boolean
  readonly isDone: boolean
  readonly gaps: readonly Gap[]
  readonly problem?: Problem | undefined
  /** When the first page arrived. */
  readonly loadedMs?: number
}

export const pageMessages = 50
export const messagesMax = 5000
/** A search that finds too little pauses after this many requests, and the user can continue it. */
const requestsMax = 60

export class Search {
  readonly progress = new Store<Progress>({
    messages: [],
    scanned: 0,
    remaining: 0,
    isRunning: true,
    isDone: false,
    gaps: []
  })
  readonly #call: Call<SearchResult>
  #cursor: string | undefined
  #controller = new AbortController()

  constructor (call: Call<SearchResult>) {
    this.#call = call
  }

  /** Searches until another page of messages is found, or nothing is left. */
  async continue (): Promise<void> {
    const { signal } = this.#controller = new AbortController()
    this.#update({ isRunning: true, problem: undefined, gaps: addGaps(this.progress.value.gaps, []) })
    try {
      for (let wanted = pageMessages, requests = 0; wanted > 0 && requests < requestsMax; requests++) {
        const page = await send(
          { ...this.#call, query: { ...this.#call.query, limit: wanted, cursor: this.#cursor } },
          signal
        )
        if (signal.aborted) return
        const { messages, scanned, gaps, loadedMs = nowMs() } = this.progress.value
        this.#cursor = page.cursor
        wanted -= page.items.length
        this.#update({
          messages: [...messages, ...page.items],
          scanned: scanned + page.scanned.offsets,
          remaining: page.remaining,
          isDone: page.done,
          loadedMs,
          gaps: addGaps(gaps, page.incomplete)
        })
        if (page.done || (page.incomplete.length > 0 && page.scanned.offsets === 0)) break
      }
      this.#update({ isRunning: false })
    } catch (error) {
      if (!signal.aborted) this.#update({ isRunning: false, problem: Problem.from(error) })
    }
  }

  stop (): void {
    this.#controller.abort()
    this.#update({ isRunning: false })
  }

  #update (changes: Partial<Progress>): void {
    this.progress.set({ ...this.progress.value, ...changes })
  }
}

/** Starts the search anew whenever `call` or `run` changes. It continues by itself after an outage. */
export function useSearch (call: Call<SearchResult>, run: string): [Progress, Search] {
  const search = useMemo(() => new Search(call), [JSON.stringify(call), run])
  useLayoutEffect(() => {
    search.continue()
    return () => search.stop()
  }, [search])
  const progress = useStore(search.progress)
  const { problem, loadedMs } = progress
  useEffect(() => {
    const timer = problem?.isOutage ? setTimeout(() => search.continue(), refreshMs) : undefined
    return () => clearTimeout(timer)
  }, [search, problem])
  useSource(call, { problem, loadedMs }, { isConstant: true })
  return [progress, search]
}
