/** Stops other web sites from using the broker through a visitor's browser, by checking headers that browsers add. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { formatAddress, type HostPort } from '../../../base/address.ts'
import type { MetadataCache } from '../../gateway/metadata-cache.ts'
import type { Problem } from '../problem.ts'

const shownLengthMax = 300

/** Returns the host names under which proxies serve the broker, from `http.hosts` and `http.public_url`. */
export const listedHosts = (hosts: readonly string[], publicUrl: string): readonly string[] =>
  publicUrl === '' ? hosts : [...hosts, new URL(publicUrl).host]

/**
 * Rejects a request that a page of another origin has caused, which stops cross-site request forgery.
 * @param listed  the setting `http.hosts`
 */
export function originProblem (
  headers: IncomingHttpHeaders,
  isTls: boolean,
  listed: readonly string[]
): Problem | undefined {
  const { origin, host = '', 'sec-fetch-site': site, 'sec-fetch-dest': destination } = headers
  if (origin === undefined) {
    // Browsers send no origin for images, scripts and frames. A link from another site is harmless.
    const isEmbedded = (site === 'cross-site' || site === 'same-site') && destination !== 'document'
    return isEmbedded ? { status: 403, detail: 'pages of other sites cannot embed the console or its API' } : undefined
  }
  const url = URL.parse(origin)
  if (url?.protocol !== 'https:' && url?.protocol !== 'http:') {
    return { status: 403, detail: 'the request comes from a page without an HTTP origin' }
  }
  const isOriginOf = (name: string): boolean => URL.parse(`${url.protocol}//${name}`)?.origin === origin
  if (listed.some(isOriginOf) || (isOriginOf(host) && (url.protocol === 'https:' || !isTls))) return undefined
  return {
    status: 403,
    detail: `the request comes from a page of another origin; if ${url.host.slice(0, shownLengthMax)} is a proxy ` +
      "in front of this broker, add it to the broker's setting http.hosts"
  }
}

/**
 * Prevents DNS rebinding by rejecting a host name that a stranger could control. Its DNS record could point to this
 * broker after a page has loaded, and the browser would then take the broker for the page's own origin.
 * @param listed  the names from {@link listedHosts}. The advertised names of all brokers pass too.
 */
export function hostProblem (
  host: string | undefined,
  listed: readonly string[],
  { broker, metadata }: { readonly broker: HostPort, readonly metadata: Pick<MetadataCache, 'cluster'> }
): Problem | undefined {
  // Only HTTP/1.0 allows a request without a Host header. Browsers always send it, so such a request is harmless.
  if (host === undefined) return undefined
  const name = nameOf(host)
  if (name === undefined) return { status: 400, detail: 'the header Host is not a host name or an IP address' }
  const isLocal = name.startsWith('[') || isIP(name) !== 0 || !name.includes('.') || name.endsWith('.localhost')
  if (isLocal) return undefined
  const advertised = [broker, ...metadata.cluster.brokers.flatMap(other => [other, ...other.listeners ?? []])]
  if ([...listed, ...advertised.map(formatAddress)].some(other => nameOf(other) === name)) return undefined
  return {
    status: 421,
    detail: `without a login, this page is not served under the name ${name.slice(0, shownLengthMax)}; ` +
      "use the broker's IP address, or add the name to its setting http.hosts"
  }
}

const proxyHeaders = ['forwarded', 'via', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip']

/**
 * Rejects a request that came through a proxy, unless `http.hosts` is set. Otherwise a proxy that was set up only for
 * `/metrics` of a broker on loopback would, after an upgrade, expose the console and let its clients delete topics.
 * @param listed  the setting `http.hosts`
 */
export function proxyProblem (
  { headers, httpVersion }: Pick<IncomingMessage, 'headers' | 'httpVersion'>,
  listed: readonly string[]
): Problem | undefined {
  // By default, nginx adds none of these headers. But it speaks HTTP/1.0, which no browser does.
  const isProxied = proxyHeaders.some(name => name in headers) || (httpVersion === '1.0' && 'host' in headers)
  if (listed.length > 0 || !isProxied) return undefined
  return {
    status: 403,
    detail: 'without a login, the console is not served through a proxy; if all its clients may use it, ' +
      "add the proxy's name to the broker's setting http.hosts"
  }
}

/**
 * Returns whether the browser uses an `https` URL. Behind a proxy the connection does not show that, so headers are
 * checked first. A client can lie in these headers, but no other site can make a browser do so.
 */
export function usesHttps (headers: IncomingHttpHeaders, isTls: boolean, publicUrl: string): boolean {
  const { origin, host, referer = '', 'x-forwarded-proto': forwarded, 'sec-fetch-site': site = 'same-origin' } = headers
  if (`${publicUrl}/`.startsWith(`https://${host}/`)) return true
  if (origin !== undefined) return origin.startsWith('https:')
  if (referer.startsWith('https:')) return true
  if (forwarded !== undefined) return /^https/i.test(String(forwarded))
  // An http: referer on a TLS listener suggests a proxy that serves plain HTTP. The exception is a link from an http
  // page to our https URL, which browsers mark with a Sec-Fetch-Site other than same-origin.
  return isTls && !(referer.startsWith('http:') && site === 'same-origin')
}

const nameOf = (host: string): string | undefined =>
  /[@/\\?#]/.test(host) ? undefined : URL.parse(`http://${host}`)?.hostname
