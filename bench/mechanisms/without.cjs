/** A preload that takes one system call away from a broker, which then falls back as it would on another system. */
'use strict'
const lacking = process.env.BENCH_LACKS
const { getBuiltinModule } = process
/** `IPPROTO_TCP` and `TCP_CONGESTION`. */
const isCongestion = (level, option) => level === 6 && option === 13

process.getBuiltinModule = name => {
  const real = getBuiltinModule(name)
  if (name !== 'node:ffi') return real
  const dlopen = (library, signatures) => {
    if (lacking in signatures) throw new Error(`the benchmark has removed ${lacking}`)
    const { functions } = real.dlopen(library, signatures)
    if (lacking !== 'reno' || !('setsockopt' in functions)) return { functions }
    const setsockopt = (...args) => isCongestion(args[1], args[2]) ? -1 : functions.setsockopt(...args)
    return { functions: { ...functions, setsockopt } }
  }
  return { ...real, dlopen }
}
