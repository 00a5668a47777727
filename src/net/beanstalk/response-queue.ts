/** The commands of one client that are not answered, in their order. Answers may come in another one; they leave in this. */
import type { Command } from './commands.ts'
import { ResponseText } from './response-text.ts'
import type { Reservation } from './reservations.ts'

/** What is known of a command that the leader was asked for. Each of these is used again and again. */
export class OpenCommand {
  name: Command['name'] = 'put'
  id = 0
  token = 0
  reservation: Reservation | undefined
  /** The body of a put, in memory of the pool. */
  memory: Uint8Array | undefined
  /** Until then a reserve waits. */
  endsMs = 0
  /** Came before its turn. */
  response: Uint8Array | undefined
}

/** Answers that come before their turn are written here first. */
const aside = new ResponseText()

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

  /** Adds a command. @returns its part, by which its answer finds it */
  open (): number {
    // A client that sends one command at a time needs one object.
    if (this.#count === 0) this.#first = 0
    const part = (this.#first + this.#count++) & (this.#countMax - 1)
    this.#commands[part] ??= new OpenCommand()
    return part
  }

  at (part: number): OpenCommand {
    return this.#commands[part]!
  }

  /** Adds an answer that is known at once. */
  add (response: Uint8Array): void {
    if (this.#count === 0) this.text.bytes(response)
    else this.at(this.open()).response = response
  }

  /** Returns where to write the answer of a command. {@link close} must follow at once. */
  write (part: number): ResponseText {
    return part === this.#first ? this.text : aside
  }

  close (part: number): void {
    if (part !== this.#first) {
      this.at(part).response = Uint8Array.from(aside.take())
      return
    }
    this.#shift()
    for (let response; this.#count > 0 && (response = this.at(this.#first).response) !== undefined; this.#shift()) {
      this.text.bytes(response)
      this.at(this.#first).response = undefined
    }
  }

  /** Calls back for each command that has no answer. */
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
