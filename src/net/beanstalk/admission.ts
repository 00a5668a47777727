/**
 * Identifies beanstalkd clients while security is not off. The protocol has no login, and an added command would break
 * every existing client, so the principal comes from a client certificate or from the listener.
 */
import type { ListenerConfig } from '../../base/config/listeners.ts'
import { insecureKinds } from '../../security/audit.ts'
import { adminPrincipal } from '../../security/caller.ts'
import type { Connection } from '../connection.ts'
import type { Logins } from '../login/logins.ts'
import { CommandRights, type CommandRightsParts } from './command-rights.ts'

export interface JobsSecurity extends Omit<CommandRightsParts, 'port'> {
  readonly logins: Pick<Logins, 'identify' | 'isReady'>
}

export interface Admission {
  readonly rights: CommandRights
  /** Why the connection must be closed, or undefined if it is served. */
  readonly rejection: string | undefined
  /** Call it when the connection closes. */
  closed(): void
}

export function admit (
  connection: Pick<Connection, 'remote' | 'channel'>,
  listener: ListenerConfig,
  parts: JobsSecurity & CommandRightsParts
): Admission {
  const { logins, audit } = parts
  const caller = logins.identify(connection, listener)
  let rejection: string | undefined
  if (listener.tls === 'required' && !caller.isTls) rejection = 'the listener requires TLS'
  else if (listener.login === 'required' && caller.mechanism === 'none') {
    rejection = 'the listener requires a client certificate; give the client one, or the listener a fixed principal'
    audit.login(caller, { mechanism: 'none', failure: 'the client has no usable certificate' })
  } else if (!logins.isReady && caller.principal !== adminPrincipal) {
    rejection = 'the broker has not reached the controller since its start'
  }
  const ends = insecureKinds(caller, listener).map(kind => audit.insecure({ kind, ...caller }))
  return {
    rights: new CommandRights(caller, parts),
    rejection,
    closed: () => {
      for (const end of ends) end()
    }
  }
}
