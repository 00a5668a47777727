/** What a reactor can ask of the main thread, which holds the data folder and starts and stops the broker. */
export type MainRequest =
  /** Only the main thread writes the folder's identity. */
  { readonly kind: 'mark-journal-use' } |
  /** The cluster has removed, replaced or outgrown this broker, which must stop if it serves clients already. */
  { readonly kind: 'report-removal', readonly reason: string, readonly isServing: boolean }
