/** Turns the pages of a list that is too long to load whole. */
import type { VNode } from 'preact'
import { useAddress } from '../state/address.ts'

/** Shows "First page" and "Next page" links. `cursor` starts the next page. To go back, use the browser's history. */
export function Pager ({ cursor }: { cursor: string | null }): VNode | null {
  const { query, hrefWith } = useAddress()
  if (cursor === null && query.cursor === undefined) return null
  return <footer>
    {query.cursor === undefined
      ? <span>This is the first page.</span>
      : <a class='button' href={hrefWith({ cursor: undefined })}>First page</a>}
    {cursor !== null && <a class='button' href={hrefWith({ cursor })}>Next page</a>}
  </footer>
}
