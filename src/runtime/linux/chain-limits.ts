/**
 * Bounds the work that an untrusted client's certificate chain can cause. Node lets OpenSSL go on after it has found a
 * chain untrusted, so it verifies up to 100 signatures with keys that the client chose. Node has no option to limit the
 * chain, but it exports OpenSSL's functions and a context's `SSL_CTX` for addons.
 */
import type { SecureContext } from 'node:tls'
import { inspect } from 'node:util'
import { ffiProblem, loadFfi } from './ffi.ts'

/**
 * The most intermediate CAs allowed between a client's certificate and the trusted CA. OpenSSL then checks at most four
 * signatures of a stranger's chain, which takes a thread about 40 ms with the slowest keys.
 */
const intermediatesMax = 3
/** The largest certificate chain accepted. It equals Java's limit for a TLS handshake message. */
const chainBytesMax = 32n * 1024n
/** SSL_CTRL_GET_MAX_CERT_LIST, SSL_CTRL_SET_MAX_CERT_LIST and SSL_MAX_CERT_LIST_DEFAULT in openssl/ssl.h. */
const [getMaxCertList, setMaxCertList, defaultChainBytes] = [50, 51, 100n * 1024n]

const load = () =>
  loadFfi().dlopen(null, {
    SSL_CTX_set_verify_depth: { return: 'void', arguments: ['pointer', 'i32'] },
    SSL_CTX_ctrl: { return: 'i64', arguments: ['pointer', 'i32', 'i64', 'pointer'] }
  })
let openSsl: ReturnType<typeof load> | undefined

/** Limits the length and size of client certificate chains. Returns why that failed, or undefined on success. */
export function limitChains ({ context }: SecureContext): string | undefined {
  const problem = ffiProblem()
  if (problem !== undefined) return problem
  const [, address] = /^\[External: ([1-9a-f][\da-f]+)\]$/.exec(inspect(context._external, { colors: false })) ?? []
  if (address === undefined) return 'this version of Node.js does not expose the TLS context'
  try {
    openSsl ??= load()
  } catch {
    return "this build of Node.js does not export OpenSSL's functions"
  }
  const pointer = BigInt(`0x${address}`)
  // Before writing through the pointer, check that it is an `SSL_CTX`: it must report OpenSSL's default limit.
  if (openSsl.functions.SSL_CTX_ctrl(pointer, getMaxCertList, 0n, 0n) !== defaultChainBytes) {
    return 'this version of Node.js has an unknown kind of TLS context'
  }
  openSsl.functions.SSL_CTX_set_verify_depth(pointer, intermediatesMax)
  openSsl.functions.SSL_CTX_ctrl(pointer, setMaxCertList, chainBytesMax, 0n)
  return undefined
}
