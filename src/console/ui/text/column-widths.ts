/** Gives the space that short and empty columns leave to those whose content would be cut. */

/** A column of text is not made narrower than this, unless its content is. */
export const flexiblePixelsMin = 120

/**
 * Returns the widths with which the columns share `space`. Each gets what it needs up to a common level, which is as
 * high as the space allows.
 * @param floors  the widths that the columns keep in any case, if they need them
 */
export function fairWidths (needs: readonly number[], floors: readonly number[], space: number): number[] {
  const at = (level: number): number[] => needs.map((need, index) => Math.min(need, Math.max(level, floors[index]!)))
  let level = Math.min(space, Math.max(...needs))
  while (level > 0 && at(level).reduce((sum, width) => sum + width) > space) level -= 4
  return at(level)
}
