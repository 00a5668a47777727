/**
 * Identifies beanstalkd clients when security is enabled. Their protocol has no login, and adding one would break every
 * existing client, so the identity comes from a client certificate or from the listener's configuration.
 */
import type { ListenerConfig } from '../../config/listeners.ts'
import { insecureKinds } from '../../security/audit.ts'
import { adminPrincipal, type Caller } from '../../security/caller.ts'
import type { Connection } from '../connection.ts'
import type { Quotas } from '../gateway/quotas.ts'
import type { Throttle } from '../gateway/throttle.ts'
import type { Logins } from '../login/logins.ts'
import { CommandRights, type CommandRightsDependencies } from './command-rights.ts'

interface AdmissionDependencies extends CommandRightsDependencies {
  readonly logins: Pick<Logins, 'identify' | 'isReady'>
  readonly quotas?: Pick<Quotas, 'open'> | undefined
}

export interface Admission {
  readonly caller: Caller
  readonly rights: CommandRights
  readonly throttle: Throttle | undefined
  /** Why the connection must be closed, or undefined if it is served. */
  readonly rejection: string | undefined
  closed(): void
}

/** The function {@link admit}, already bound to the security services of one thread. */
export type Admit = (
  connection: Pick<Connection, 'remote' | 'channel'>,
  listener: ListenerConfig,
  io: CommandRightsDependencies['io'],
  resume: () => void
) => Admission

/** Identifies a new client and decides whether to serve it. `resume` is called whenever its quota delay ends. */
export function admit (
  connection: Pick<Connection, 'remote' | 'channel'>,
  listener: ListenerConfig,
  dependencies: AdmissionDependencies,
  resume: () => void
): Admission {
  const { logins, audit } = dependencies
  const caller = logins.identify(connection, listener)
  let rejection: string | undefined
  if (listener.tls === 'required' && !caller.isTls) rejection = 'the listener requires TLS'
  else if (listener.login === 'required' && caller.mechanism === 'none') {
    rejection = 'the listener requires a client certificate; give the client one, or the listener a fixed principal'
  } else if (!logins.isReady && caller.principal !== adminPrincipal) {
    rejection = 'the broker has not reached the controller since its start'
  }
  const admitted = rejection ?? dependencies.quotas?.open(connection.remote, resume)
  const throttle = typeof admitted === 'string' ? undefined : admitted
  rejection = typeof admitted === 'string' ? admitted : throttle?.logIn(caller.principal)
  if (rejection !== undefined) audit.login(caller, { mechanism: caller.mechanism, failure: rejection })
  const ends = insecureKinds(caller, listener).map(kind => audit.insecure({ kind, ...caller }))
  return {
    caller,
    rights: new CommandRights(caller, dependencies),
    throttle,
    rejection,
    closed: () => {
      for (const end of ends) end()
    }
  }
}
