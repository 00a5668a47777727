/** Listeners for tests that drive a protocol server without a broker. */
import { brokerConfig } from '../../src/config/config.ts'
import { type ListenerConfig, listenersOf } from '../../src/config/listeners.ts'

/** The two listeners of a broker with default settings. */
export const [plainListener, plainJobsListener] = listenersOf(brokerConfig()) as [ListenerConfig, ListenerConfig]
