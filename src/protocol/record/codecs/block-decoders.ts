/**
 * Decodes blocks of LZ4 and snappy in WebAssembly, because their libraries return a new buffer from every call. Both
 * formats alternate between literals, which are copied from the input, and matches, which repeat earlier output.
 *
 * The memory still holds other clients' data. So each literal must lie within the input, and each match within the
 * block's own output.
 */
import { brIf, type Code, compile, i32, local, loop, returns, v128, when } from '../../../base/encoding/wasm.ts'

/** Copies move whole vectors, and may read and write up to this much beyond their end. */
export const overrunBytes = 64

export type BlockFormat = 'lz4' | 'snappy'

/**
 * Each function decodes the block from `at` to `end` into the memory from `start` to `limit`. It returns the end of its
 * output, or -1 if the block is invalid or does not fit.
 */
export function compileBlockDecoders (): ReturnType<typeof compile<BlockFormat>> {
  const { add, and, constant: int, eq, geU, gtU, load, load8, load16, ltU, or, select, shl, shrU, sub } = i32
  const { get, set } = local
  const [at, end, start, limit] = [0, 1, 2, 3]
  const [out, token, count, distance, from, stop, extra, kind] = [4, 5, 6, 7, 8, 9, 10, 11]

  const failIf = (condition: Code): Code => when(condition, returns(int(-1)))
  const advance = (variable: number, by: Code): Code => set(variable, add(get(variable), by))
  const readByte = (into: number): Code => [set(into, load8(get(at))), advance(at, int(1))]
  const copyVector = (offset: number): Code => v128.store(get(out), offset, v128.load(get(from), offset))
  const again = brIf(0, int(1))

  const findStop = failIf(gtU(local.tee(stop, add(get(out), get(count))), get(limit)))
  const copyStep = [copyVector(0), copyVector(16), advance(from, int(32)), advance(out, int(32))]
  const isUnfinished = ltU(get(out), get(stop))
  // Most copies need one step, and entering a loop costs a check of the stack.
  const copyToStop = [copyStep, when(isUnfinished, loop(copyStep, brIf(0, isUnfinished))), set(out, get(stop))]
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
  const isKind = (value: number): Code => eq(get(kind), int(value))
  const readSnappyToken = [
    when(geU(get(at), get(end)), [failIf(gtU(get(at), get(end))), returns(get(out))]),
    [readByte(token), set(kind, and(get(token), int(3))), set(count, add(shrU(get(token), int(2)), int(1)))]
  ]
  // A literal's count of 61 to 64 means that the real one follows in 1 to 4 bytes.
  const readLongCount = [
    // Four bytes could overflow, and the library expects four more bytes of input in any case.
    failIf(or(eq(get(count), int(64)), gtU(add(get(at), int(4)), get(end)))),
    set(extra, sub(get(count), int(60))),
    set(count, add(and(load(get(at)), sub(shl(int(1), shl(get(extra), int(3))), int(1))), int(1))),
    advance(at, get(extra))
  ]
  // The shortest match gives three bits of its count to the distance. A branch would often be mispredicted.
  const readDistance = [
    set(distance, select(isKind(1), or(shl(shrU(get(token), int(5)), int(8)), load8(get(at))), load16(get(at)))),
    set(count, select(isKind(1), add(and(shrU(get(token), int(2)), int(7)), int(4)), get(count))),
    when(isKind(3), [set(distance, load(get(at))), advance(at, int(1))]),
    advance(at, get(kind))
  ]
  const snappy = loop(
    readSnappyToken,
    when(isKind(0), [when(gtU(get(count), int(60)), readLongCount), literal], [readDistance, match]),
    again
  )

  const begin = set(out, get(start))
  return compile({ parameters: 4, locals: 8 }, { lz4: [begin, lz4], snappy: [begin, snappy] })
}
