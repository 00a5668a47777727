/** What a reactor can ask of the main thread, which holds the data folder and starts and stops the broker. */
import type { TicketName } from '../log/journal/journal-format.ts'
import type { ScanRequest } from '../log/recovery/scan.ts'

/** See shared-scans.ts. */
export type SharedScan =
  { readonly kind: 'find-groups', readonly ticket: TicketName } |
  { readonly kind: 'scan-segment', readonly request: ScanRequest }

export type MainRequest =
  SharedScan |
  /** Only the main thread writes the folder's identity. */
  { readonly kind: 'mark-journal-use' } |
  /** The cluster has removed, replaced or outgrown this broker, which must stop if it serves clients already. */
  { readonly kind: 'report-removal', readonly reason: string, readonly isServing: boolean }
