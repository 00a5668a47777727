/** Keeps the state of a view in the page's URL, so that every view can be bookmarked and shared. */
import { useLocation } from 'preact-iso/router'
import { type Query, queryString } from '../text/command.ts'

/** The page's URL query. `change` sets some parameters and `replace` all; neither adds a browser history entry. */
export interface Address {
  readonly query: Readonly<Record<string, string | undefined>>
  /** Returns the current URL with some query parameters changed. */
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
