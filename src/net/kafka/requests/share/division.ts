/** Divides the limits of a ShareFetch among the partitions that are expected to have records. */

export interface Limits {
  recordsMax: number
  bytesMax: number
}

/**
 * Returns the limits for the first partitions; the others must wait for a later fetch. Each acquisition costs a save,
 * so a fetch takes all it can from few partitions instead of a little from each.
 *
 * @param expected     the estimated number of records in each partition, at least 1
 * @param recordBytes  the estimated size of a record. A partition returns its first record whatever its size, so each
 *   is given that many bytes at least.
 */
export function divide ({ recordsMax, bytesMax }: Limits, expected: readonly number[], recordBytes: number): Limits[] {
  const partitionsMax = Math.min(expected.length, Math.max(1, Math.floor(bytesMax / recordBytes)))
  const portions: Limits[] = []
  let spareRecords = recordsMax
  let spareBytes = bytesMax
  for (let i = 0; i < partitionsMax && spareRecords > 0; i++) {
    const portion = { recordsMax: Math.min(expected[i]!, spareRecords), bytesMax: Math.min(recordBytes, spareBytes) }
    spareRecords -= portion.recordsMax
    spareBytes -= portion.bytesMax
    portions.push(portion)
  }
  portions.forEach((portion, i) => {
    portion.recordsMax += Math.floor((spareRecords + i) / portions.length)
    portion.bytesMax += Math.floor(spareBytes * (portion.recordsMax / recordsMax))
  })
  return portions
}
