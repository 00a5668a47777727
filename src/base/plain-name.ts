/** Decides which names from a backup, a store or another broker may become parts of a path. */

/** Whether the value is an id that is safe as a file's name on every system. All ids that RingMQ makes are. */
export const isPlainId = (id: unknown): boolean => typeof id === 'string' && /^[\w-]+$/.test(id)

/**
 * Whether a relative path with slashes stays below the folder that it is joined to. Windows also takes a backslash as
 * a separator and a colon as the end of a drive, and drops the dots and spaces at the end of a name.
 */
export const staysInside = (path: unknown): boolean =>
  typeof path === 'string' && !/^\/|[\\:\0]|(^|\/)[. ]+(\/|$)/.test(path)
