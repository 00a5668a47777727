/** Keeps the state of a view in its address, so that every view can be bookmarked and shared. */
import { useLocation } from 'preact-iso/router'
import { type Query, queryString } from '../text/command.ts'

/** `change` and `replace` add nothing to the browser's history. */
export interface Address {
  readonly query: Readonly<Record<string, string | undefined>>
  /** Returns the current address with some parameters changed. */
  readonly hrefWith: (changes: Query) => string
  readonly change: (changes: Query) => void
  readonly replace: (query: Query) => void
}

export function useAddress (): Address {
  const { path, query, route } = useLocation()
  const hrefWith = (changes: Query): string => path + queryString({ ...query, ...changes })
  return {
    query,
    hrefWith,
    change: changes => route(hrefWith(changes), true),
    replace: next => route(path + queryString(next), true)
  }
}
