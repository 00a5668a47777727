/** The text that `ringmq broker` prints when it is ready: where it listens, and which commands to try. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { formatAddress, isWildcard } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { defaultJobsListenerName } from '../../config/listener-names.ts'
import { type ListenerConfig, listenersOf } from '../../config/listeners.ts'
import { version } from '../../base/package-version.ts'
import { batchedSendsProblem } from '../../broker/reactor/batched-sends.ts'
import type { Broker } from '../../broker/broker.ts'
import { directIoProblem } from '../../broker/main/direct-io-problem.ts'
import { sendfileProblem } from '../../broker/reactor/sendfile.ts'
import { brokerFlag, programName, shellWord } from '../command-line.ts'

export function banner (config: BrokerConfig, broker: Broker): string {
  const { address, port, threads, threadPorts } = broker
  const here = isWildcard(config.bindAddr) ? `127.0.0.1:${port}` : address
  const listeners = listenersOf(config)
  const first = listeners[0]!
  const needsProfile = first.login === 'required' || first.tls === 'required'
  const target = needsProfile ? profileFlags(config, broker) : here === '127.0.0.1:9092' ? '' : brokerFlag([here])
  const problem = sendfileProblem(config)
  const folder = `${resolve(config.dataDir)}${broker.isNew ? ' (new)' : ''}`
  return [
    `RingMQ ${version} is ready on ${address}`,
    ...broker.isAdminOnly ? ['  WARNING  only admin can log in until a majority of the brokers is reachable'] : [],
    `  data     ${config.dataDir === 'memory' ? 'in memory, gone when this process ends' : folder}`,
    `  flush    ${config.logFlush}`,
    `  threads  ${threads}${threadPorts.length === 0 ? '' : `, on ports ${threadPorts[0]} to ${threadPorts.at(-1)}`}`,
    ...threads === 1 ? [] : [`  clients  ${movesText(config)}`],
    `  sends    ${sendsText(config)}`,
    `  fetches  ${problem === undefined ? 'sendfile' : `copied, because ${problem}`}`,
    ...config.securityDir === '' ? [] : [`  security ${config.securityMode}: ${policy(first)}`],
    ...config.httpConsole === 'off' ? [] : [`  console  ${consoleText(broker, listeners, config.httpPublicUrl)}`],
    `  health   curl http://${here}/health`,
    ...broker.listeners.slice(1).map(({ name, protocol, address, port }) => {
      const needs = policy(listeners.find(other => other.name === name)!)
      return name === defaultJobsListenerName
        ? `  jobs     clients of beanstalkd on port ${port}${
          config.securityMode === 'on' ? `, only with ${needs}` : ''
        }`
        : `  listener ${name}: ${protocol} on ${address}, ${needs}`
    }),
    ...config.deduplicationEnabled
      ? ['  dedup    new topics store equal messages only once (deduplication_enabled)']
      : [],
    'Try next, in another terminal:',
    ...first.login === 'required' ? [`  ${programName} whoami${target}`] : [],
    `  ${programName} topic create demo --partitions 3${target}`,
    `  ${programName} produce demo hello --count 5${target}`,
    `  ${programName} consume demo${target}`
  ].join('\n')
}

function consoleText (broker: Broker, listeners: readonly ListenerConfig[], publicUrl: string): string {
  const listener = listeners.find(({ http }) => http !== 'monitoring')
  if (listener === undefined) return 'off, because no listener requires a login or is on loopback (--http-console on)'
  if (publicUrl !== '') return `${publicUrl}/ui`
  const { name, bind: { host }, tls } = listener
  const { port } = broker.listeners.find(bound => bound.name === name)!
  const scheme = tls === 'required' || tls === 'expected' ? 'https' : 'http'
  return `${scheme}://${formatAddress({ host: isWildcard(host) ? '127.0.0.1' : host, port })}/ui`
}

function movesText (config: BrokerConfig): string {
  const problem = directIoProblem(config)
  return problem === undefined ? 'move to the thread of their partitions' : `stay on their thread, because ${problem}`
}

function sendsText (config: BrokerConfig): string {
  const problem = batchedSendsProblem(config)
  return problem === undefined ? 'batched with io_uring' : `one by one, because ${problem}`
}

function policy ({ tls, login, principal, mechanisms, certificate }: ListenerConfig): string {
  const ways = [...mechanisms, ...certificate ? ['certificate'] : []].join(', ')
  return [
    tls === 'required' ? 'TLS' : tls === 'off' ? 'no TLS' : 'TLS or plaintext',
    login === 'none' ? `clients are ${principal}` : `${login === 'required' ? '' : 'optional '}login by ${ways}`
  ].join(', ')
}

/** Returns the login flags for suggested commands, using the admin profile from `security init` if it exists. */
function profileFlags ({ securityDir }: BrokerConfig, { host, port }: Broker): string {
  const file = join(securityDir, '..', 'profile.yaml')
  const profile = existsSync(file) ? shellWord(resolve(file)) : 'PROFILE'
  return ` --profile ${profile}${port === 9092 ? '' : brokerFlag([formatAddress({ host, port })])}`
}
