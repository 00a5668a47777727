/**
 * Shows the brokers as the clients of one listener reach them. A client is told only the addresses of the listener that
 * it asked, because those of another may be unreachable from its network or expect another login.
 */
import type { BrokerImage } from '../../actors/controller/messages.ts'
import { defaultListenerName } from '../../config/listener-names.ts'
import type { ListenerConfig } from '../../config/listeners.ts'

/** Returns the broker with its addresses on this listener, or undefined if it has no such listener. */
export function onListener (broker: BrokerImage | undefined, { name }: ListenerConfig): BrokerImage | undefined {
  if (broker === undefined || name === defaultListenerName) return broker
  const listener = broker.listeners?.find(listener => listener.name === name)
  return listener === undefined
    ? undefined
    : { ...broker, host: listener.host, port: listener.port, threadPorts: listener.threadPorts }
}

/** Returns the brokers that have this listener, with their addresses on it. */
export const allOnListener = (brokers: readonly BrokerImage[], listener: ListenerConfig): BrokerImage[] =>
  brokers.flatMap(broker => onListener(broker, listener) ?? [])
