/** Lets the filter of a list find the rows that the browser has not loaded. */
import { useEffect, useState } from 'preact/hooks'
import type { Call } from '../text/command.ts'
import { useAddress } from './address.ts'
import { type List, type Polled, useList } from './polling.ts'

const typingMs = 250

/** Returns the text of the filter once the user has stopped typing, or undefined if it is empty. */
export function useSearch (): string | undefined {
  const typed = useAddress().query.filter?.trim() || undefined
  const [search, setSearch] = useState(typed)
  useEffect(() => {
    const timer = setTimeout(() => setSearch(typed), typingMs)
    return () => clearTimeout(timer)
  }, [typed])
  return search
}

/** Polls a list whose route takes `search`. A whole list is left to its table, which filters by more columns. */
export function useSearchedList<Data extends List> (call: Call<Data> | undefined): Polled<Data> {
  const search = useSearch()
  const all = useList(call)
  const searches = search !== undefined && (all.data === undefined ? all.problem !== undefined : isCut(all.data))
  const found = useList(searches ? call && { ...call, query: { ...call.query, search } } : undefined)
  return searches ? found : all
}

const isCut = ({ incomplete = [] }: List): boolean => incomplete.some(({ code }) => code === 'CUT')
