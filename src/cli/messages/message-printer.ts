/** Prints the messages of `consume` as plain lines or JSON lines, and counts them. */
import { writeJson } from '../../base/text/json-text.ts'
import type { ReceivedMessage } from '../../client/reader/topic-reader.ts'
import type { ClientConfig } from '../../config/client-config.ts'
import { messageAsJson } from '../terminal/output.ts'
import { GatheredOutput, isStdoutClosed } from '../terminal/stdout.ts'
import type { ConsumeFlags } from './consume-range.ts'
import type { DecodedMessage } from './message-decoder.ts'

const tab = 0x09
const nothing = Buffer.alloc(0)

export class MessagePrinter extends GatheredOutput {
  readonly #config: ClientConfig
  readonly #flags: ConsumeFlags
  count = 0

  constructor (config: ClientConfig, flags: ConsumeFlags) {
    super()
    this.#config = config
    this.#flags = flags
  }

  /** The number of messages that are still wanted. */
  get remaining (): number {
    return isStdoutClosed() ? 0 : this.#config.count < 0 ? Infinity : this.#config.count - this.count
  }

  /** Prints one message. With --with-keys, a tombstone has no tab after its key, unlike an empty value. */
  print (partition: number, message: ReceivedMessage, decoded?: DecodedMessage): void {
    const { key, value } = decoded ?? message
    this.count++
    if (this.#flags.json === true) {
      const fields = { topic: this.#config.topic, partition, ...messageAsJson(message) }
      const json = decoded === undefined ? JSON.stringify(fields) : writeJson({ ...fields, ...decoded.fields })
      this.write(Buffer.from(json))
    } else if (this.#flags.withKeys !== true) this.write(value ?? nothing)
    else if (value === null) this.write(key ?? nothing)
    else {
      this.write(key ?? nothing, tab)
      this.write(value)
    }
  }
}
