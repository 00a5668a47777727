/**
 * `node refusing.ts CALL PROGRAM ARGUMENTS…` becomes the program, under a seccomp filter that fails one of io_uring's
 * system calls with EPERM, as a container's default profile does. No other process is affected.
 */
import { loadFfi } from '../../../src/runtime/linux/ffi.ts'

const calls: Record<string, number> = { io_uring_setup: 425, io_uring_register: 427 }
const [name, program, ...args] = process.argv.slice(2)

/** The bytes of a `sock_filter`. */
const instruction = (code: number, operand: number, skipsIfFalse = 0): bigint =>
  BigInt(code) | BigInt(skipsIfFalse) << 24n | BigInt(operand) << 32n
const [loadWord, jumpIfEqual, finish] = [0x20, 0x15, 0x06]
const [failWithEperm, allow] = [0x5_0001, 0x7fff_0000]
const [setNoNewPrivileges, setSeccomp, filterMode] = [38, 22, 2n]

const ffi = loadFfi()
const memory = new BigUint64Array(new ArrayBuffer(48))
const address = ffi.getRawPointer(memory)
// A `sock_fprog`, followed by its instructions.
memory.set([
  4n,
  address + 16n,
  instruction(loadWord, 0),
  instruction(jumpIfEqual, calls[name!]!, 1),
  instruction(finish, failWithEperm),
  instruction(finish, allow)
])
const { prctl } = ffi.dlopen(null, { prctl: { return: 'i32', arguments: ['i32', 'u64', 'u64', 'u64', 'u64'] } })
  .functions
if (prctl(setNoNewPrivileges, 1n, 0n, 0n, 0n) !== 0 || prctl(setSeccomp, filterMode, address, 0n, 0n) !== 0) {
  throw new Error(`the system rejects a seccomp filter of ${memory[0]} instructions`)
}
process.execve!(program!, [program!, ...args], process.env)
