/** Decides which private interfaces of Node.js a broker uses, by trying each one that its settings need. */
import { realTimers } from '../../base/host/real-timers.ts'
import type { Logger } from '../../base/logging/logger.ts'
import {
  avoidedInterfaces,
  failedCheck,
  type PrivateInterface,
  privateInterfaceNames,
  privateInterfaces
} from '../../base/private-interfaces.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { listenersOf } from '../../config/listeners.ts'
import { checkFfi, ffiProblem } from '../../runtime/linux/ffi.ts'
import { checkHandles } from '../../net/handle-check.ts'

export interface InterfaceUse {
  readonly name: PrivateInterface
  readonly state: 'in use' | 'on demand' | 'not needed' | 'turned off' | 'unavailable' | 'failed'
  /** Why the interface is turned off, is unavailable or has failed. */
  readonly reason?: string
}

interface Check {
  isNeeded(config: BrokerConfig): boolean
  /** Returns why this system lacks the interface, which is no fault. */
  lack?(): string | undefined
  /** Absent if each thread checks the interface before it first uses it. */
  readonly run?: Run
}

/** Fails if the interface does not behave as the broker expects. It may also wait for ever. */
type Run = (ended: AbortSignal) => void | Promise<void>

/** A container that is starved of CPU at its start must not lose the fast paths for as long as it runs. */
const checkMsMax = 20_000

const asksForCertificates = (config: BrokerConfig): boolean => listenersOf(config).some(each => each.certificate)
const tlsChecks = async () => await import('../../net/tls/internals-checks.ts')

const checks: Readonly<Record<PrivateInterface, Check>> = {
  'socket-handles': { isNeeded: () => true, run: checkHandles },
  'tls-sockets': {
    isNeeded: config => config.securityDir !== '',
    run: async ended => await (await tlsChecks()).checkTlsSockets(ended)
  },
  'tls-contexts': { isNeeded: asksForCertificates, run: async () => (await tlsChecks()).checkTlsContexts() },
  ffi: { isNeeded: config => config.io === 'auto' || asksForCertificates(config), lack: ffiProblem, run: checkFfi },
  'zlib-handles': { isNeeded: () => true }
}

/** The result of each check that has run in this process: why it failed, or undefined. */
const failures = new Map<PrivateInterface, Promise<string | undefined>>()

/** Returns which interfaces a broker with these settings would use in this process. */
export const checkInterfaces = async (config: BrokerConfig): Promise<InterfaceUse[]> =>
  await Promise.all(privateInterfaceNames.map(async name => ({ name, ...await useOf(name, config) })))

/** Runs the checks, and makes this thread follow their results. */
export async function chooseInterfaces (config: BrokerConfig): Promise<InterfaceUse[]> {
  const uses = await checkInterfaces(config)
  for (const { name, reason } of uses) if (reason !== undefined) avoidedInterfaces.set(name, reason)
  return uses
}

export function logInterfaces (uses: readonly InterfaceUse[], logger: Logger): void {
  const states = Object.fromEntries(uses.map(({ name, state }) => [name, state]))
  logger.info(states, `private interfaces of Node.js ${process.versions.node}`)
  for (const { name, state, reason } of uses) {
    if (state === 'failed') logger.warn({}, `${reason}, so ${privateInterfaces[name]}`)
  }
}

async function useOf (name: PrivateInterface, config: BrokerConfig): Promise<Omit<InterfaceUse, 'name'>> {
  const check = checks[name]
  if (!check.isNeeded(config)) return { state: 'not needed' }
  if (config.privateInterfacesOff.some(off => off === name || off === 'all')) {
    return { state: 'turned off', reason: `private_interfaces_off turns ${name} off` }
  }
  const lack = avoidedInterfaces.get(name) ?? check.lack?.()
  if (lack !== undefined) return { state: 'unavailable', reason: lack }
  if (check.run === undefined) return { state: 'on demand' }
  if (!failures.has(name)) failures.set(name, failureOf(check.run))
  const failure = await failures.get(name)
  return failure === undefined
    ? { state: 'in use' }
    : { state: 'failed', reason: failedCheck(name, failure) }
}

async function failureOf (run: Run): Promise<string | undefined> {
  const ended = new AbortController()
  const late = Promise.withResolvers<never>()
  const timer = realTimers.setTimeout(() => late.reject(new Error(`no result within ${checkMsMax} ms`)), checkMsMax)
  try {
    await Promise.race([run(ended.signal), late.promise])
    return undefined
  } catch (error) {
    return (error as Error).message
  } finally {
    realTimers.clearTimeout(timer)
    ended.abort()
  }
}
