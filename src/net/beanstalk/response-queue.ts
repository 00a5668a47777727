/** The commands in flight of one client. Responses may complete in any order, but are sent in command order. */
import type { Command } from './command.ts'
import { ResponseText } from './response-text.ts'
import type { Reservation } from './reservations.ts'

/** The state of a command that was sent to the leader. The objects are reused. */
export class OpenCommand {
  command!: Command
  id = 0
  token = 0
  reservation: Reservation | undefined
  /** The body of a put, in a pool buffer. */
  memory: Uint8Array | undefined
  /** The time until which a reserve waits. */
  endsMs = 0
  /** The response, if it completed before the responses to earlier commands. */
  response: Uint8Array | undefined
}

/** A scratch buffer for responses that complete out of order. */
const scratch = new ResponseText()

export class ResponseQueue {
  readonly text = new ResponseText()
  readonly #commands: OpenCommand[] = []
  readonly #countMax: number
  #first = 0
  #count = 0

  /** @param countMax  a power of two */
  constructor (countMax: number) {
    this.#countMax = countMax
  }

  get count (): number {
    return this.#count
  }

  get isFull (): boolean {
    return this.#count === this.#countMax
  }

  /** Adds a command. @returns the command's `part`, the index by which its reply finds it */
  open (): number {
    // Starting over at index 0 lets a client that sends one command at a time reuse a single object.
    if (this.#count === 0) this.#first = 0
    const part = (this.#first + this.#count++) & (this.#countMax - 1)
    this.#commands[part] ??= new OpenCommand()
    return part
  }

  at (part: number): OpenCommand {
    return this.#commands[part]!
  }

  /** Adds a command whose response is already known. */
  add (response: Uint8Array): void {
    if (this.#count === 0) this.text.bytes(response)
    else this.at(this.open()).response = response
  }

  /** Returns the buffer to write a command's response into. Call {@link close} before writing any other response. */
  write (part: number): ResponseText {
    return part === this.#first ? this.text : scratch
  }

  close (part: number): void {
    if (part !== this.#first) {
      this.at(part).response = Uint8Array.from(scratch.take())
      return
    }
    this.#shift()
    for (let response; this.#count > 0 && (response = this.at(this.#first).response) !== undefined; this.#shift()) {
      this.text.bytes(response)
      this.at(this.#first).response = undefined
    }
  }

  /** Calls back for each command that has no response yet. */
  eachOpen (callback: (command: OpenCommand) => void): void {
    for (let i = 0; i < this.#count; i++) {
      const command = this.at((this.#first + i) & (this.#countMax - 1))
      if (command.response === undefined) callback(command)
    }
  }

  #shift (): void {
    this.#first = (this.#first + 1) & (this.#countMax - 1)
    this.#count--
  }
}
