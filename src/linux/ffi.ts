/**
 * Access to the C library through `node:ffi`, which needs no addon. The module is experimental, and a wrong pointer
 * ends the process, so pointers never leave this folder.
 */
import { isBuiltin } from 'node:module'
import type * as Ffi from 'node:ffi'

/** Returns why this process cannot make Linux system calls; undefined if it can. It loads nothing. */
export function ffiProblem (): string | undefined {
  if (process.platform !== 'linux') return 'the system is not Linux'
  // The signatures and structures in this folder are those of 64-bit little-endian processors.
  if (process.arch !== 'x64' && process.arch !== 'arm64') return 'the processor is neither x64 nor arm64'
  if (!isBuiltin('node:ffi')) return 'node:ffi is missing or turned off'
  if (process.permission?.has('ffi') === false) return '--permission is set without --allow-ffi'
  return undefined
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
