/** What the two ends of a live tail or an export agree on. The page bundles this file, so it has no schemas. */
import type { Gap, Problem } from './common.ts'

/** How often an idle tail sends an event, by which its client and proxies can tell it from a lost connection. */
export const heartbeatMs = 5000

/** The last line of an export with `summary`. */
export type ExportSummary =
  { readonly messages: number, readonly done: boolean, readonly incomplete: readonly Gap[] } |
  { readonly problem: Problem }
