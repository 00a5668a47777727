/** The host names and IP addresses that a broker's certificate is valid for. */
import type { X509Certificate } from 'node:crypto'
import { type HostPort, isWildcard, parseAddress, parseBroker } from '../../base/address.ts'
import { certificatesIn } from '../../net/tls/key-files.ts'
import { canonicalIp } from '../ip-address.ts'
import { readAs } from '../secret-files.ts'
import { reject } from '../terminal/times.ts'

const hostName = /^(?:\*\.)?(?!.*\.\d+$)[a-z\d_][\w-]{0,62}(?:\.[a-z\d_][\w-]{0,62})*$/
const allowed = 'a name or IP address by which clients reach a broker, such as broker-1.example.com, 10.0.0.5:9092 ' +
  "or '*.example.com'; not 0.0.0.0, and no URL"

/** Parses words of the form HOST or HOST:PORT, which may be lists with commas. @throws CliError */
export function parseHosts (words: readonly string[]): HostPort[] {
  return words.flatMap(word => word.split(',')).map(word => word.trim().toLowerCase()).map(word => {
    const text = word.includes(':') && canonicalIp(word) !== undefined ? `[${word}]` : word
    if ((parseAddress(text) ?? parseAddress(`${text}:1`)) === undefined) reject('the host', word, allowed)
    const { host, port } = parseBroker(text)
    const isValid = canonicalIp(host) === undefined ? hostName.test(host) : !isWildcard(canonical(host))
    return isValid ? { host: canonical(host), port } : reject('the host', word, allowed)
  })
}

export const readCertificates = (path: string): X509Certificate[] =>
  readAs(path, 'the certificate', bytes => certificatesIn({ name: 'it', bytes }))

/** Returns the leaf certificate in a file, or the first certificate if all of them are CAs. */
export function readCertificate (path: string): X509Certificate {
  const all = readCertificates(path)
  return all.find(({ ca }) => !ca) ?? all[0]!
}

export function hostsIn ({ subjectAltName = '' }: X509Certificate): string[] {
  return Array.from(subjectAltName.matchAll(/(?:^|, )(?:DNS|IP Address):([^,\s"]+)/g), ([, host]) => canonical(host!))
}

const canonical = (host: string): string => canonicalIp(host) ?? host
