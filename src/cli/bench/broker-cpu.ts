/**
 * Reads the CPU time that a broker has used, in seconds. For a local broker on Linux, it comes from /proc for the
 * process that listens on the port. Otherwise it comes from RingMQ's metrics page.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { get } from 'node:https'
import { text } from 'node:stream/consumers'
import { formatAddress, type HostPort } from '../../base/address.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'
import { type Credentials, secretIn, tlsOptions } from '../profiles/profile.ts'

const responseTimeoutMs = 3000
/** The unit of CPU times in /proc (USER_HZ). It is 100 on every architecture of Linux that Node.js runs on. */
const ticksPerSecond = 100

/**
 * Returns a function that reads these brokers' total CPU time, or undefined if any of them cannot be measured. A
 * reading is NaN if it fails, as when a broker under full load is too slow with its metrics.
 */
export async function brokersCpu (
  addresses: readonly HostPort[],
  credentials: Credentials
): Promise<(() => Promise<number>) | undefined> {
  const readers = await Promise.all(addresses.map(async address => await brokerCpu(address, credentials)))
  if (readers.includes(undefined)) return undefined
  return async () => {
    const readings = await Promise.all(readers.map(async read => await read!().catch(() => NaN)))
    return readings.reduce((sum, seconds) => sum + seconds, 0)
  }
}

async function brokerCpu (address: HostPort, credentials: Credentials): Promise<(() => Promise<number>) | undefined> {
  const pid = listenerOf(address)
  if (pid !== undefined) return async () => cpuOfProcess(pid)
  return await cpuOfPage(address, credentials).catch(() => undefined) === undefined
    ? undefined
    : async () => (await cpuOfPage(address, credentials))!
}

export async function metricsPage (address: HostPort, credentials: Credentials): Promise<string> {
  const place = `${formatAddress(address)}/metrics`
  const signal = timeoutSignal(responseTimeoutMs)
  const tls = tlsOptions(credentials)
  // The Authorization header contains the password itself, so it is sent only over TLS.
  if (tls === undefined) return await (await fetch(`http://${place}`, { signal })).text()
  const options = { ...tls, signal, agent: false, headers: authorization(credentials) }
  return await new Promise((resolve, reject) => {
    get(`https://${place}`, options, response => resolve(text(response))).on('error', reject)
  })
}

function authorization ({ sasl }: Credentials): Record<string, string> {
  if (sasl === undefined) return {}
  const secret = secretIn(sasl.secret, sasl.mechanism)
  const basic = Buffer.from(`${sasl.username}:${secret}`).toString('base64')
  return { authorization: sasl.mechanism === 'OAUTHBEARER' ? `Bearer ${secret}` : `Basic ${basic}` }
}

async function cpuOfPage (address: HostPort, credentials: Credentials): Promise<number | undefined> {
  const page = await metricsPage(address, credentials)
  const values = [...page.matchAll(/^process_cpu_(?:user|system)_seconds_total (\S+)$/gm)].map((
    [, value]
  ) => Number(value))
  return values.length === 2 ? values[0]! + values[1]! : undefined
}

function cpuOfProcess (pid: string): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  // The name in parentheses may hold spaces, so fields are counted from the last ')'.
  const [user, system] = stat.slice(stat.lastIndexOf(')') + 2).split(' ').slice(11, 13).map(Number)
  return (user! + system!) / ticksPerSecond
}

const localHosts = new Set(['127.0.0.1', '::1', 'localhost'])
/** Programs that forward a port to a broker in a container or elsewhere. Their CPU time is not the broker's. */
const forwarders = /^(docker-proxy|rootless|slirp4netns|pasta|conmon|kubectl|ssh|socat)/

function listenerOf ({ host, port }: HostPort): string | undefined {
  if (!localHosts.has(host)) return undefined
  try {
    const sockets = new Set(
      ['tcp', 'tcp6'].flatMap(file => readFileSync(`/proc/net/${file}`, 'latin1').split('\n').slice(1)).map(line =>
        line.trim().split(/\s+/)
      )
        // State 0A means listening. The field at index 9 is the socket's inode.
        .filter(([, local, , state]) => state === '0A' && parseInt(local!.split(':')[1]!, 16) === port).map(fields =>
          `socket:[${fields[9]}]`
        )
    )
    const pid = readdirSync('/proc').find(pid => /^\d+$/.test(pid) && holdsOne(pid, sockets))
    return pid === undefined || forwarders.test(readFileSync(`/proc/${pid}/comm`, 'latin1')) ? undefined : pid
  } catch {
    return undefined
  }
}

function holdsOne (pid: string, sockets: ReadonlySet<string>): boolean {
  try {
    return readdirSync(`/proc/${pid}/fd`).some(descriptor => sockets.has(targetOf(pid, descriptor)))
  } catch {
    return false // The process has exited, or belongs to another user.
  }
}

function targetOf (pid: string, descriptor: string): string {
  try {
    return readlinkSync(`/proc/${pid}/fd/${descriptor}`)
  } catch {
    return '' // The descriptor was closed after the folder was listed.
  }
}
