// A preload that changes the private interfaces of Node.js as a later release might. Each stays present.
const tls = require('node:tls')

process.noDeprecation = true
/* eslint-disable n/no-deprecated-api */
const streamHandle = Object.getPrototypeOf(process.binding('tcp_wrap').TCP.prototype)
const { TLSWrap } = process.binding('tls_wrap')
/* eslint-enable n/no-deprecated-api */

// A handle stores only the address of its buffer, and would write to freed memory if the buffer were collected.
const buffers = []

// A handle keeps the buffer of its first reader.
const { useUserBuffer } = streamHandle
const used = new WeakSet()
streamHandle.useUserBuffer = function (buffer) {
  buffers.push(buffer)
  if (!used.has(this)) useUserBuffer.call(this, buffer)
  used.add(this)
}

// TLS decrypts into a buffer of its own.
const { useUserBuffer: useTlsBuffer } = TLSWrap.prototype
TLSWrap.prototype.useUserBuffer = function (buffer) {
  buffers.push(Buffer.alloc(buffer.length))
  useTlsBuffer.call(this, buffers.at(-1))
}

// A server has a further context, which it uses.
const { getTicketKeys } = tls.Server.prototype
tls.Server.prototype.getTicketKeys = () => getTicketKeys.call(tls.createServer({ ca: [] }))

// A pointer to a buffer is that of a copy.
const { getBuiltinModule } = process
process.getBuiltinModule = name => {
  const module = getBuiltinModule(name)
  return name === 'node:ffi' ? { ...module, getRawPointer: view => module.getRawPointer(Buffer.from(view)) } : module
}
