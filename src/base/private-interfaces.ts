/**
 * The interfaces of Node.js that the broker uses for speed, although they are undocumented or experimental. Any release
 * may change them, so each has a check (`broker/main/check-interfaces.ts`) and a fallback.
 */
export const privateInterfaces = {
  'socket-handles': 'plaintext reads and writes are copied, without io_uring, sendfile and moves between threads',
  'tls-sockets': 'TLS reads and writes are copied',
  'tls-contexts': "the chains of clients' certificates are not bounded",
  ffi:
    "there is no io_uring, sendfile or move between threads, and the chains of clients' certificates are not bounded",
  'zlib-handles': 'each batch in gzip or zstd is decompressed with a new context and new buffers'
} as const

export type PrivateInterface = keyof typeof privateInterfaces

export const privateInterfaceNames = Object.keys(privateInterfaces) as readonly PrivateInterface[]

/**
 * The interfaces that this thread must not use, each with the reason. A start fills it in before it opens a port. The
 * brokers that one program embeds share their main thread, so an interface that one of them avoids is avoided by all.
 */
export const avoidedInterfaces = new Map<PrivateInterface, string>()

export const failedCheck = (name: PrivateInterface, failure: string): string =>
  `the check of Node's private interface ${name} has failed (${failure})`
