/**
 * Assembles a WebAssembly function from named instructions, so that vector code needs neither a compiler nor a binary
 * in the repository. The encodings are those of the WebAssembly specification 2.0, chapter 5.
 */

/** WebAssembly code as nested lists of bytes, so that each instruction can take its operands' code as arguments. */
export type Code = number | readonly Code[]

const flat = (code: Code): number[] => typeof code === 'number' ? [code] : code.flatMap(flat)
const leb128 = (value: number): Code => value < 0x80 ? value : [value & 0x7f | 0x80, leb128(value >>> 7)]
const vector = (...items: Code[]): Code => [leb128(items.length), items]
const sized = (...code: Code[]): Code => [leb128(flat(code).length), code]
const name = (text: string): Code => vector(...Buffer.from(text))

const end = 0x0b
const simd = 0xfd
const unaligned = 0
const type = { none: 0x40, function: 0x60, i32: 0x7f }
const section = { type: 1, function: 3, memory: 5, export: 7, code: 10 }
const exportKind = { function: 0, memory: 2 }
const withMaximum = 1

export const local = {
  get: (index: number): Code => [0x20, index],
  tee: (index: number, value: Code): Code => [value, 0x22, index]
}
export const i32 = {
  add: (a: Code, b: Code): Code => [a, b, 0x6a],
  ne: (a: Code, b: Code): Code => [a, b, 0x47]
}
export const v128 = {
  load: (address: Code, offset: number): Code => [address, simd, 0x00, unaligned, leb128(offset)],
  store: (address: Code, offset: number, value: Code): Code => [address, value, simd, 0x0b, unaligned, leb128(offset)],
  xor: (a: Code, b: Code): Code => [a, b, simd, 0x51]
}
export const loop = (...body: Code[]): Code => [0x03, type.none, body, end]
export const brIf = (depth: number, condition: Code): Code => [condition, 0x0d, depth]

export interface WasmFunction {
  readonly run: (...parameters: number[]) => void
  /** The function's WebAssembly memory, which is one page of 64 KiB. */
  readonly memory: Uint8Array
}

/** TypeScript declares this global only for browsers. */
declare const WebAssembly: {
  Module: new(bytes: Uint8Array) => object
  Instance: new(module: object) => { exports: { run: WasmFunction['run'], memory: { buffer: ArrayBuffer } } }
}

/**
 * Compiles a function that takes 32-bit integers and returns nothing.
 * @throws if WebAssembly is turned off, the processor lacks vector instructions, or the address space is limited
 */
export function compile (parameterCount: number, body: Code): WasmFunction {
  const bytes = flat([
    [...Buffer.from('\0asm'), 1, 0, 0, 0],
    [section.type, sized(vector([type.function, vector(...Array<Code>(parameterCount).fill(type.i32)), vector()]))],
    [section.function, sized(vector(0))],
    [section.memory, sized(vector([withMaximum, 1, 1]))],
    [section.export, sized(vector([name('run'), exportKind.function, 0], [name('memory'), exportKind.memory, 0]))],
    [section.code, sized(vector(sized(vector(), body, end)))]
  ])
  const { run, memory } = new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.from(bytes))).exports
  return { run, memory: new Uint8Array(memory.buffer) }
}
