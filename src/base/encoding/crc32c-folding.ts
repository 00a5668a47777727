/**
 * Folds a long input into a short one with the same CRC-32C, using only the XOR of vectors.
 *
 * A CRC is the remainder of a polynomial division, so dividing by a multiple of the polynomial first does not change
 * it. One multiple has only six terms. Squaring it doubles its exponents and adds no term, so the exponents can count
 * groups of bytes instead of bits. Each byte of the quotient is then a byte of the input XOR five earlier bytes of the
 * quotient. The idea is from Sam Russell, "Chorba: A novel CRC32 implementation" (2024).
 *
 * ```
 *  memory:  [ spare | end of the quotient so far | a chunk of the input, which becomes quotient in place ]
 *                                                ^chunkAt
 * ```
 */
import { copyBytes } from '../copy-bytes.ts'
import { brIf, type Code, compile, i32, local, loop, pageBytes, v128 } from './wasm.ts'

export type Checksum = (bytes: Uint8Array, previous: number) => number

const exponents = [0, 14, 39, 54, 144, 209]
/**
 * How many bytes each unit of `exponents` stands for; a power of two. A larger value leaves a longer remainder to
 * checksum, and with a smaller one, the CPU's loads must wait for the stores just before them.
 */
const groupBytes = 4
const remainderBytes = exponents.at(-1)! * groupBytes
const vectorBytes = 16
const stepBytes = 4 * vectorBytes
/** The input is processed in chunks that fit into the processor's L1 cache. */
const chunkBytes = 16 * 1024
const chunkAt = wholeSteps(2 * remainderBytes + stepBytes)
const quotientAt = chunkAt - remainderBytes

function wholeSteps (bytes: number): number {
  return (bytes + stepBytes - 1) & -stepBytes
}

/**
 * Builds the WebAssembly loop that divides the polynomial: from address `at` to `end`, it XORs the bytes at the
 * divisor's five lower exponents into the bytes at its highest exponent.
 */
function division (): Code {
  const [at, end, step] = [0, 1, 2]
  const sum = (offset: number): Code =>
    exponents.map(exponent => v128.load(local.get(at), offset + exponent * groupBytes)).reduce(v128.xor)
  const offsets = Array.from({ length: stepBytes / vectorBytes }, (_, index) => index * vectorBytes)
  return loop(
    offsets.map(offset => v128.store(local.get(at), offset + remainderBytes, sum(offset))),
    brIf(0, i32.ne(local.tee(at, i32.add(local.get(at), local.get(step))), local.get(end)))
  )
}

/**
 * Returns a CRC-32C function that reduces its input to a short one with the same CRC, and runs `checksum` on that. The
 * input must have at least four bytes.
 * @throws as {@link compile} does
 */
export function foldingCrc32c (checksum: Checksum): Checksum {
  const { functions: { divide }, memory } = compile({ parameters: 3, locals: 0 }, { divide: division() })(pageBytes)
  const view = new DataView(memory.buffer)
  // Copying these is faster than `fill`, which calls V8's runtime.
  const zeros = new Uint8Array(remainderBytes)
  return (bytes, previous) => {
    const { length } = bytes
    let count = 0
    memory.set(zeros, quotientAt)
    for (let at = 0; at < length; at += count) {
      if (at > 0) memory.copyWithin(quotientAt, quotientAt + count, chunkAt + count)
      count = Math.min(chunkBytes, length - at)
      // WebAssembly can read only its own memory, so the input is copied.
      copyBytes(count === length ? bytes : bytes.subarray(at, at + count), memory, chunkAt)
      // Continue from the previous checksum. For a CRC, that is the same as XORing its state into the first four bytes.
      if (at === 0) view.setInt32(chunkAt, view.getInt32(chunkAt, true) ^ ~previous, true)
      divide(quotientAt, quotientAt + wholeSteps(count), stepBytes)
    }
    // The input's last bytes should now hold the remainder of the division, but `divide` ran over them too and XORed
    // them with each other. Undo that by running it backwards over only those bytes.
    const remainderAt = quotientAt + count
    const zerosAt = remainderAt - remainderBytes
    memory.set(zeros, zerosAt)
    divide(zerosAt + wholeSteps(remainderBytes) - stepBytes, zerosAt - stepBytes, -stepBytes)
    return checksum(memory.subarray(remainderAt, remainderAt + remainderBytes), 0xffffffff)
  }
}
