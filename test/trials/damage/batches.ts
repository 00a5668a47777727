/** Reads record batches by Kafka's layout, without any code of the product. */

export interface Batch {
  readonly start: number
  readonly end: number
  readonly term: number
  /** The offset, term and checksum. */
  readonly id: string
  readonly producerId: number
  readonly kind: 'plain' | 'transactional' | 'marker' | 'hidden'
  /** The names of its messages and jobs, such as `<entry 12>`. */
  readonly names: readonly string[]
  readonly position: number
  readonly bytes: Buffer
}

const headerBytes = 61

/** @param file  whole batches, possibly followed by zeros */
export function batchesIn (file: Buffer): Batch[] {
  const batches: Batch[] = []
  for (let position = 0; position + headerBytes <= file.length && file.readInt32BE(position + 8) > 0;) {
    const bytes = file.subarray(position, position + 12 + file.readInt32BE(position + 8))
    const [start, term] = [Number(bytes.readBigInt64BE(0)), bytes.readInt32BE(12)]
    batches.push({
      start,
      end: start + bytes.readInt32BE(23) + 1,
      term,
      id: `${start} ${term} ${bytes.readUInt32BE(17)}`,
      producerId: Number(bytes.readBigInt64BE(43)),
      kind: (['plain', 'transactional', 'hidden', 'marker'] as const)[bytes[22]! >> 4 & 3]!,
      names: bytes.toString('latin1').match(/<entry \d+>/g) ?? [],
      position,
      bytes
    })
    position += bytes.length
  }
  return batches
}
