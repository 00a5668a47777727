/** Sets up a thread's HTTP entry point for the web console. The first request for the console loads this module. */
import type { HostPort } from '../../base/address.ts'
import { featureRange, protocolRange } from '../../protocol/domain/versions.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { ConsoleGate, type ConsoleGateDependencies } from '../../net/http/console/console-gate.ts'
import { DialPort, type DialTargets } from '../../net/http/console/dial-port.ts'
import { FrameKey, helloFrame, Purpose } from '../../net/peers/frames.ts'
import type { Caller } from '../../security/caller.ts'
import type { DialResponse, LinkRoute } from '../../security/delegation.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { GuardedIo } from './reactor-io.ts'

export interface ConsoleDependencies extends Pick<DialTargets, 'accept'> {
  readonly init: ReactorInit
  readonly io: Pick<GuardedIo, 'clock' | 'resolver' | 'securityFiles'>
  readonly gateway: Gateway
}

export async function openConsole (dependencies: ConsoleDependencies): Promise<ConsoleGate> {
  const { init, gateway, accept } = dependencies
  const [{ logins, signIn }, tlsOf] = await Promise.all([openLogins(dependencies), linkTls(dependencies)])
  const dialPort = new DialPort({ route: (to, caller) => route(dependencies, to, caller, tlsOf()), accept })
  await dialPort.listen()
  const gate = new ConsoleGate({
    socket: init.consoleSocket!,
    dialAt: dialPort.socket,
    broker: init.broker,
    clockCorrectionMs: () => dependencies.io.clock.correctionMs,
    hosts: init.config.httpHosts,
    metadata: gateway.metadata,
    publicUrl: init.config.httpPublicUrl,
    logins,
    signIn
  })
  gateway.attach({
    sweep: () => {},
    end: () => {
      dialPort.close()
      gate.close()
    }
  })
  return gate
}

async function openLogins (
  { init, io, gateway: { logins, audit } }: ConsoleDependencies
): Promise<Pick<ConsoleGateDependencies, 'logins' | 'signIn'>> {
  if (logins === undefined) return { logins }
  const { config } = init
  const [{ ConsoleLogins }, { Cookies }, signing] = await Promise.all([
    import('../../net/http/console/console-logins.ts'),
    import('../../net/http/console/cookies.ts'),
    config.oauthClientId === '' ? undefined : import('../../net/http/console/sign-in.ts')
  ])
  // A standalone broker may have no cluster secret. Its cookies then use this key, and are invalid after a restart.
  const own = [Buffer.from(init.consoleSocket!.key)]
  const wallMs = (): number => io.clock.wallMs()
  const cookies = new Cookies({
    clusterId: init.broker.clusterId,
    loginMs: config.httpLoginMs,
    secrets: () => io.securityFiles.current.clusterSecrets ?? own,
    stampOf: caller => logins.stampOf(caller),
    wallMs
  })
  const publicUrl = config.httpPublicUrl
  return {
    logins: new ConsoleLogins({ logins, audit, cookies, wallMs, publicUrl, hasSignIn: signing !== undefined }),
    signIn: signing && new signing.SignIn({ settings: config, files: io.securityFiles, logins, cookies })
  }
}

/**
 * Returns a function that gives the console's TLS settings for connecting to other brokers. Each call rereads the
 * cluster secret, because the secret can be rotated. Unlike brokers, the console never falls back to plaintext.
 */
async function linkTls ({ init: { config, raftAddress }, io }: ConsoleDependencies): Promise<() => LinkRoute['tls']> {
  if (raftAddress === undefined || config.securityMode === 'off' || config.securityLinks === 'plain') {
    return () => undefined
  }
  const { contextOptions: options, linkKeyOf } = await import('../../net/peers/link-security.ts')
  return () => {
    const { identity, psk } = linkKeyOf(io.securityFiles.current.clusterSecrets![0]!)
    return { options, identity, psk: Buffer.from(psk).toString('base64') }
  }
}

function route (
  { init, gateway, io }: ConsoleDependencies,
  to: HostPort,
  caller: Caller,
  tls: LinkRoute['tls']
): DialResponse {
  const isWanted = ({ host, port }: HostPort): boolean => host === to.host && port === to.port
  if (isWanted(init.broker)) return { kind: 'connected' }
  // A replaced broker and its successor may share an address, so prefer the one that is not marked as down (fenced).
  const matches = gateway.metadata.cluster.brokers.filter(isWanted)
  const broker = matches.find(({ fenced }) => !fenced) ?? matches[0]
  if (broker === undefined) return { kind: 'refused', reason: 'no broker of the cluster has this address' }
  const hello = helloFrame({
    versionMin: protocolRange.min,
    versionMax: protocolRange.max,
    clusterId: init.broker.clusterId,
    from: init.membership.member,
    nodeName: init.config.nodeId,
    directoryId: init.directoryId,
    to: broker.member,
    purpose: Purpose.client,
    thread: 0,
    caller,
    features: featureRange
  })
  return {
    kind: 'elsewhere',
    // This thread's link to that broker keeps the addresses current.
    address: { host: broker.raftHost, port: broker.raftPort, addresses: io.resolver?.known(broker.raftHost) },
    hello: Buffer.from(hello).toString('base64'),
    welcomeKey: FrameKey.welcome,
    tls
  }
}
