/** For code that also runs with the SDK of 0.7.0 or earlier, whose share consumer calls `forEach` by the name `run`. */
import type { ShareConsumer } from '../../src/index.ts'

export const withForEach = (consumer: ShareConsumer): ShareConsumer =>
  Object.assign(consumer, { forEach: consumer.forEach ?? Reflect.get(consumer, 'run') })
