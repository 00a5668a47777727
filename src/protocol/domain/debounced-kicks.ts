/**
 * The warning for a kick of debounced jobs. A job loses its debounce id when it is buried, and newer jobs leave nothing
 * behind when they finish. No storage can therefore tell whether a kicked job is still the newest.
 */
export const debouncedKickText = (tube: string, count: number): string =>
  `${count === 1 ? 'a debounced job' : `${count} debounced jobs`} of tube ${JSON.stringify(tube)} ` +
  `${count === 1 ? 'was' : 'were'} kicked, and may run after a newer job with the same debounce id; ` +
  'put the current state again afterwards, so that the old one does not win'
