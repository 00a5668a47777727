/** What a reactor can ask of the main thread, which holds the data folder and starts and stops the broker. */
import type { ArchiveCall } from '../storage/tiering/archive-service.ts'
import type { Loan } from '../storage/disk/reserve.ts'
import type { SharedScan } from '../storage/maintenance/shared-scans.ts'

export type MainRequest =
  SharedScan |
  /** Passes a request to the archive's helper thread. */
  { readonly kind: 'call-archive', readonly call: ArchiveCall } |
  /** Looks a host name up for a thread whose resolver has the addresses `known`. */
  { readonly kind: 'look-up', readonly host: string, readonly known: readonly string[] | undefined } |
  /** Records in the data folder's identity file that journals are in use. Only the main thread writes that file. */
  { readonly kind: 'mark-journal-use' } |
  /** Frees some of the disk's reserve. Only the main thread changes that file. */
  { readonly kind: 'borrow-space', readonly loan: Loan } |
  /** This broker was removed or replaced, is a duplicate, or needs another version. If it is serving, it must stop. */
  { readonly kind: 'report-removal', readonly reason: string, readonly isServing: boolean }
