/** The main thread's part in TLS. It loads the modules that do the work only if the broker has a `security.dir`. */
import type { Clock } from '../../base/clock.ts'
import type { BindHost } from '../main/bind-hosts.ts'
import type { ResolveHost } from '../../base/destination.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { listenersOf } from '../../config/listeners.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, countersByThread, metrics, totalOf } from '../../runtime/metrics/metrics.ts'
import type { PeerCalls } from '../../net/discovery/peer-calls.ts'
import { nodeScheduler } from '../../runtime/actors/scheduler.ts'
import { noAudit } from '../../security/audit.ts'
import { SecurityFiles } from '../../security/security-files.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { ReloadDependencies } from '../credentials/security-files-reloader.ts'

/** The memory limit for partly received messages from other brokers, while this broker looks for its cluster. */
const callBytesMax = 1024 * 1024

/** Reads the files in `security.dir`, and keeps them current. @throws Error  a file is missing or invalid */
export async function watchSecurityFiles (
  config: BrokerConfig,
  dependencies: ReloadDependencies
): Promise<SecurityFiles> {
  if (config.securityDir === '') return new SecurityFiles()
  const { SecurityFilesReloader } = await import('../credentials/security-files-reloader.ts')
  return (await SecurityFilesReloader.start(config, dependencies)).files
}

/** Keeps the gauge up to date that counts the configured login methods with which nobody can log in. */
export async function watchLogins (
  config: BrokerConfig,
  files: SecurityFiles,
  counters: ThreadCounters
): Promise<void> {
  if (config.securityMode === 'off') return
  const { checkLogins } = await import('../../security/login-checks.ts')
  const policy = { listeners: listenersOf(config), hasSignIn: config.oauthClientId !== '' }
  const count = (): void =>
    counters.set(
      metrics.loginsUnavailable,
      checkLogins(policy, files.current).filter(({ fault }) => fault !== '').length
    )
  files.onChange(count)
  count()
}

/**
 * Keeps the token issuer's keys in `files` current, if tokens are accepted. The start does not wait for the issuer.
 * @param folderOpened resolves when this broker has opened its data folder, where the keys are saved
 */
export async function watchTokenKeys (
  config: BrokerConfig,
  files: SecurityFiles,
  words: SharedArrayBuffer,
  folderOpened: Promise<unknown>,
  dependencies: ReloadDependencies & { readonly clock: Clock }
): Promise<void> {
  if (config.securityMode === 'off' || config.oauthJwksUrl === '') return
  const { TokenKeysReloader } = await import('../credentials/token-keys-reloader.ts')
  const allCounters = countersByThread(words)
  const unknownKeys = (): number => totalOf(allCounters, metrics.unknownTokenKeys)
  const onProblem = (jwksProblem: string | undefined): void => files.update({ jwksProblem })
  const reloader = new TokenKeysReloader(config, { ...dependencies, files, unknownKeys, onProblem })
  const firstLoad = reloader.loadIfDue()
  firstLoad.then(async () => await reloader.run()).catch(() => {})
  if (config.dataDir === 'memory') return
  const { keepTokenKeys } = await import('../credentials/saved-token-keys.ts')
  folderOpened.then(async () => await keepTokenKeys(config, files, firstLoad, dependencies)).catch(() => {})
}

/** Starts regular checks of the console's OAuth sign-in, if configured. Startup does not wait for the provider. */
export async function watchSignIn (
  config: BrokerConfig,
  files: SecurityFiles,
  dependencies: ReloadDependencies
): Promise<void> {
  if (config.securityMode === 'off' || config.httpConsole === 'off' || config.oauthClientId === '') return
  const { SignInWatchdog } = await import('../credentials/sign-in-watchdog.ts')
  new SignInWatchdog(config, files, dependencies.logger).run(dependencies.signal).catch(() => {})
}

/** Sends the security files to all threads on each change, and at once if they have changed since `init` was built. */
export function shareSecurityFiles (
  files: SecurityFiles,
  init: ReactorInit,
  runtime: { update(init: ReactorInit): Promise<void> }
): void {
  const share = (): void => {
    runtime.update({ ...init, securityFiles: files.current })
  }
  if (files.current !== init.securityFiles) share()
  files.onChange(share)
}

/**
 * Returns the calls with which the broker finds its cluster. They are secured like other connections between brokers.
 * Their code is loaded by the first call, which a standalone broker never makes.
 */
export function peerCalls (
  config: BrokerConfig,
  files: SecurityFiles,
  counters: ThreadCounters,
  logger: Logger,
  resolveHost: ResolveHost,
  bindHost: BindHost
): PeerCalls {
  const open = async (): Promise<PeerCalls> => {
    const [{ PeerCalls }, { SocketTransport }] = await Promise.all([
      import('../../net/peers/peer-calls.ts'),
      import('../../net/peers/socket-transport.ts')
    ])
    const transport = new SocketTransport({ assemblyBytesMax: callBytesMax })
    if (config.securityMode !== 'off') {
      const { secureLinks } = await import('./open-tls.ts')
      secureLinks(transport, config, { files, scheduler: nodeScheduler, metrics: counters, logger, audit: noAudit })
    }
    return new PeerCalls({ transport, resolveHost, scheduler: nodeScheduler, logger })
  }
  let calls: Promise<PeerCalls> | undefined
  return {
    resolveHost,
    discover: async (...args) => await (await (calls ??= open())).discover(...args),
    join: async (...args) => await (await (calls ??= open())).join(...args),
    listen: async ({ host, port }, ...args) =>
      await (await (calls ??= open())).listen({ host: bindHost(host), port }, ...args)
  }
}
