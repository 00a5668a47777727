/**
 * Decodes blocks of LZ4 and snappy in WebAssembly, because their libraries return a new buffer from every call. Both
 * formats alternate between literals, which are copied from the input, and matches, which repeat earlier output.
 *
 * The memory still holds other clients' data. So each literal must lie within the input, and each match within the
 * block's own output.
 */
import { brIf, type Code, compile, i32, local, loop, returns, v128, when } from '../../base/encoding/wasm.ts'

/** Copies move whole vectors, and may read and write up to this much beyond their end. */
export const overrunBytes = 64

export type BlockFormat = 'lz4' | 'snappy'

/**
 * Each function decodes the block from `at` to `end` into the memory from `start` to `limit`. It returns the end of its
 * output, or -1 if the block is invalid or does not fit.
 */
export function compileBlockDecoders (): ReturnType<typeof compile<BlockFormat>> {
  const { add, and, constant: int, eq, geU, gtU, load, load8, load16, ltU, or, shl, shrU, sub } = i32
  const { get, set } = local
  const [at, end, start, limit] = [0, 1, 2, 3]
  const [out, token, count, distance, from, stop, extra] = [4, 5, 6, 7, 8, 9, 10]

  const failIf = (condition: Code): Code => when(condition, returns(int(-1)))
  const advance = (variable: number, by: Code): Code => set(variable, add(get(variable), by))
  const readByte = (into: number): Code => [set(into, load8(get(at))), advance(at, int(1))]
  const copyVector = (offset: number): Code => v128.store(get(out), offset, v128.load(get(from), offset))
  const again = brIf(0, int(1))

  const findStop = failIf(gtU(local.tee(stop, add(get(out), get(count))), get(limit)))
  const copyToStop = [
    loop(
      [copyVector(0), copyVector(16)],
      [advance(from, int(32)), advance(out, int(32))],
      brIf(0, ltU(get(out), get(stop)))
    ),
    set(out, get(stop))
  ]
  const literal = [set(from, get(at)), advance(at, get(count)), failIf(gtU(get(at), get(end))), findStop, copyToStop]
  const gap = sub(get(out), get(from))
  const match = [
    // A distance of 0 wraps around, and fails too.
    failIf(geU(sub(get(distance), int(1)), sub(get(out), get(start)))),
    set(from, sub(get(out), get(distance))),
    findStop,
    // A pattern that is shorter than a vector is first doubled until it fills one.
    when(ltU(get(distance), int(16)), loop(copyVector(0), advance(out, gap), brIf(0, ltU(gap, int(16))))),
    copyToStop
  ]

  // An LZ4 token holds the counts of a literal and a match. Further bytes are added to a count of 15.
  const lz4Count = (bits: Code): Code =>
    when(
      eq(local.tee(count, bits), int(15)),
      loop(
        failIf(geU(get(at), get(end))),
        [readByte(extra), advance(count, get(extra))],
        brIf(0, eq(get(extra), int(255)))
      )
    )
  const lz4 = loop(
    readByte(token),
    [lz4Count(shrU(get(token), int(4))), literal],
    when(eq(get(at), get(end)), returns(get(out))),
    [set(distance, load16(get(at))), advance(at, int(2))],
    [lz4Count(and(get(token), int(15))), advance(count, int(4)), match],
    again
  )

  // The low two bits of a snappy token choose a literal, or a match whose distance takes 1, 2 or 4 further bytes.
  const isKind = (kind: number): Code => eq(and(get(token), int(3)), int(kind))
  const readExtra = (into: number): Code => [
    set(into, and(load(get(at)), shrU(int(-1), sub(int(32), shl(get(extra), int(3)))))),
    advance(at, get(extra))
  ]
  const longSnappyCount = [
    // A count of four bytes could overflow, and the library expects four more bytes of input for any count.
    failIf(or(eq(get(count), int(64)), gtU(add(get(at), int(4)), get(end)))),
    [set(extra, sub(get(count), int(60))), readExtra(count), advance(count, int(1))]
  ]
  const snappyMatch = [
    [set(extra, add(and(get(token), int(3)), isKind(3))), readExtra(distance)],
    // The shortest form gives three bits of its count to the distance. A branch would often be mispredicted.
    advance(distance, i32.select(isKind(1), shl(shrU(get(token), int(5)), int(8)), int(0))),
    set(count, i32.select(isKind(1), add(and(shrU(get(token), int(2)), int(7)), int(4)), get(count))),
    match
  ]
  const snappy = loop(
    when(geU(get(at), get(end)), [failIf(gtU(get(at), get(end))), returns(get(out))]),
    [readByte(token), set(count, add(shrU(get(token), int(2)), int(1)))],
    when(isKind(0), [when(gtU(get(count), int(60)), longSnappyCount), literal], snappyMatch),
    again
  )

  const begin = set(out, get(start))
  return compile({ parameters: 4, locals: 7 }, { lz4: [begin, lz4], snappy: [begin, snappy] })
}
