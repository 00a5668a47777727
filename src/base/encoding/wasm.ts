/**
 * Assembles WebAssembly functions from named instructions, so that vector code needs neither a compiler nor a binary
 * in the repository. The encodings are those of the WebAssembly specification 2.0, chapter 5.
 */

/** WebAssembly code as nested lists of bytes, so that each instruction can take its operands' code as arguments. */
export type Code = number | readonly Code[]

const flat = (code: Code): number[] => typeof code === 'number' ? [code] : code.flatMap(flat)
const leb128 = (value: number): Code => value < 0x80 ? value : [value & 0x7f | 0x80, leb128(value >>> 7)]
const signedLeb128 = (value: number): Code =>
  value >= -0x40 && value < 0x40 ? value & 0x7f : [value & 0x7f | 0x80, signedLeb128(value >> 7)]
const vector = (...items: Code[]): Code => [leb128(items.length), items]
const sized = (...code: Code[]): Code => [leb128(flat(code).length), code]
const name = (text: string): Code => vector(...Buffer.from(text))

const end = 0x0b
const simd = 0xfd
const unaligned = 0
const type = { none: 0x40, function: 0x60, i32: 0x7f }
const section = { type: 1, import: 2, function: 3, export: 7, code: 10 }
const kind = { function: 0, memory: 2 }
const withoutMaximum = 0
export const pageBytes = 64 * 1024

const binary = (opcode: number) => (a: Code, b: Code): Code => [a, b, opcode]
const loading = (opcode: number) => (address: Code): Code => [address, opcode, unaligned, 0]

export const local = {
  get: (index: number): Code => [0x20, index],
  set: (index: number, value: Code): Code => [value, 0x21, index],
  tee: (index: number, value: Code): Code => [value, 0x22, index]
}
/** Short loads, and the instructions that end with U, are unsigned. */
export const i32 = {
  constant: (value: number): Code => [0x41, signedLeb128(value)],
  select: (condition: Code, ifTrue: Code, ifFalse: Code): Code => [ifTrue, ifFalse, condition, 0x1b],
  load: loading(0x28),
  load8: loading(0x2d),
  load16: loading(0x2f),
  eq: binary(0x46),
  ne: binary(0x47),
  ltU: binary(0x49),
  gtU: binary(0x4b),
  geU: binary(0x4f),
  add: binary(0x6a),
  sub: binary(0x6b),
  and: binary(0x71),
  or: binary(0x72),
  shl: binary(0x74),
  shrU: binary(0x76)
}
export const v128 = {
  load: (address: Code, offset: number): Code => [address, simd, 0x00, unaligned, leb128(offset)],
  store: (address: Code, offset: number, value: Code): Code => [address, value, simd, 0x0b, unaligned, leb128(offset)],
  xor: (a: Code, b: Code): Code => [a, b, simd, 0x51]
}
export const loop = (...body: Code[]): Code => [0x03, type.none, body, end]
export const brIf = (depth: number, condition: Code): Code => [condition, 0x0d, depth]
export const when = (test: Code, yes: Code, no: Code = []): Code => [test, 0x04, type.none, yes, 0x05, no, end]
export const returns = (value: Code): Code => [value, 0x0f]

export interface WasmInstance<Name extends string> {
  readonly functions: Readonly<Record<Name, (...parameters: number[]) => number>>
  readonly memory: Uint8Array
}

/** TypeScript declares this global only for browsers. */
declare const WebAssembly: {
  Module: new(bytes: Uint8Array) => object
  Memory: new(pages: { initial: number, maximum: number }) => { buffer: ArrayBuffer }
  Instance: new<Name extends string>(module: object, imports: object) => { exports: WasmInstance<Name>['functions'] }
}

/**
 * Compiles functions whose parameters, local variables and results are 32-bit integers. The result is 0 by default.
 * @returns a function that makes an instance with a memory of its own, whose size must be whole pages
 * @throws if WebAssembly is turned off, the processor lacks vector instructions, or the address space is limited
 */
export function compile<Name extends string> (
  counts: { readonly parameters: number, readonly locals: number },
  bodies: Readonly<Record<Name, Code>>
): (memoryBytes: number) => WasmInstance<Name> {
  const names = Object.keys(bodies) as Name[]
  const parameters = vector(...Array<Code>(counts.parameters).fill(type.i32))
  const locals = vector([counts.locals, type.i32])
  const bytes = flat([
    [...Buffer.from('\0asm'), 1, 0, 0, 0],
    [section.type, sized(vector([type.function, parameters, vector(type.i32)]))],
    [section.import, sized(vector([name('host'), name('memory'), kind.memory, withoutMaximum, 1]))],
    [section.function, sized(vector(...names.map(() => 0)))],
    [section.export, sized(vector(...names.map((each, index) => [name(each), kind.function, index])))],
    [section.code, sized(vector(...names.map(each => sized(locals, bodies[each], i32.constant(0), end))))]
  ])
  const compiled = new WebAssembly.Module(Uint8Array.from(bytes))
  return memoryBytes => {
    const memory = new WebAssembly.Memory({ initial: memoryBytes / pageBytes, maximum: memoryBytes / pageBytes })
    const { exports: functions } = new WebAssembly.Instance<Name>(compiled, { host: { memory } })
    return { functions, memory: new Uint8Array(memory.buffer) }
  }
}
