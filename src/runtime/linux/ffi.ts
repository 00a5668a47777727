/**
 * Access to the C library through `node:ffi`, which needs no addon. The module is experimental, and a wrong pointer
 * ends the process, so pointers never leave this folder.
 */
import { isBuiltin } from 'node:module'
import type * as Ffi from 'node:ffi'
import { avoidedInterfaces } from '../../base/private-interfaces.ts'

/** Returns why this process cannot make Linux system calls; undefined if it can. It loads nothing. */
export function ffiProblem (): string | undefined {
  if (process.platform !== 'linux') return 'the system is not Linux'
  // The signatures and structures in this folder are those of 64-bit little-endian processors.
  if (process.arch !== 'x64' && process.arch !== 'arm64') return 'the processor is neither x64 nor arm64'
  if (!isBuiltin('node:ffi')) return 'node:ffi is missing or turned off'
  if (process.permission?.has('ffi') === false) return '--permission is set without --allow-ffi'
  return avoidedInterfaces.get('ffi')
}

/** Loads the module, which costs about 1 MiB, without the warning that it is experimental. */
export function loadFfi (): typeof Ffi {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return process.getBuiltinModule('node:ffi') as typeof Ffi
  } finally {
    process.emitWarning = emitWarning
  }
}

/** Throws unless calls pass numbers, buffers and pointers as this folder expects. */
export function checkFfi (): void {
  const ffi = loadFfi()
  const { memset, labs } = ffi.dlopen(null, {
    memset: { return: 'pointer', arguments: ['buffer', 'i32', 'u64'] },
    labs: { return: 'i64', arguments: ['i64'] }
  }).functions
  if (labs(-(2n ** 40n)) !== 2n ** 40n) throw new Error('a call returns a wrong number')
  const words = new Int32Array(new ArrayBuffer(8))
  const address = memset(words, 0xff, 4n)
  // The address is compared before it is used, because a wrong one would end the process.
  if (address !== ffi.getRawPointer(words) || words.join() !== '-1,0') throw new Error('a call gets a wrong buffer')
  new Int32Array(ffi.toArrayBuffer(address, 8, false))[0] = 7
  if (words[0] !== 7 || ffi.getInt32(address) !== 7) throw new Error('a pointer does not lead to its memory')
}
