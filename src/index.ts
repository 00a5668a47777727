/**
 * The entry point `ringmq`: the client and the embedded broker.
 *
 * The first call loads the implementation. That way an old Node.js gets a clear error message rather than a syntax
 * error. No module here uses top-level await, so CommonJS programs can `require` this one.
 */
// The public types refer to Buffer and other Node.js types, which TypeScript 7 does not load by default.
/// <reference types="node" preserve="true" />
import type { ListenerEntry } from './config/listeners.ts'
import { brokerRuntimeProblem } from './base/node-version.ts'
import { copyArgument } from './base/copy-argument.ts'
import { requirePackageFiles } from './base/host/bundled.ts'
import type { BoundListener, Broker, BrokerHooks } from './broker/broker.ts'
import type { BrokerClock } from './broker/broker-clock.ts'
import type { BrokerOptions } from './broker/broker-options.ts'

export { ConfigError } from './config/setting.ts'
export * from './client/index.ts'
export type { Clock } from './base/clock.ts'
export type { BoundListener, Broker, BrokerClock, BrokerHooks, BrokerOptions, ListenerEntry }

/**
 * Starts a broker in this process.
 *
 * With `dataDir: 'memory'` the broker keeps everything in memory, runs on the caller's thread, and logs only warnings
 * unless `loggingLevel` is given. Any other `dataDir` is a folder that no other broker may use. A broker keeps the
 * process alive until it is closed.
 *
 * @throws ConfigError  if a setting is invalid
 * @throws Error        if the runtime, the port or the folder cannot be used; the message says why
 *
 * @example
 * await using broker = await startBroker({ dataDir: 'memory', port: 0 })
 * // … new Kafka({ brokers: [broker.address] }) …
 */
export async function startBroker (options: BrokerOptions = {}, hooks: BrokerHooks = {}): Promise<Broker> {
  if (brokerRuntimeProblem !== undefined) throw new Error(brokerRuntimeProblem)
  requirePackageFiles()
  options = copyArgument(options)
  const [broker, { optionWarnings }] = await Promise.all([
    import('./broker/broker.ts'),
    import('./config/config.ts')
  ])
  for (const warning of optionWarnings(options)) process.emitWarning(warning, 'RingMQWarning')
  return await broker.startBroker(options, hooks)
}
