/** Opens and closes consumers of @platformatic/kafka: OPTIONS_JSON TOPIC. See host.ts. */
import { Consumer } from '@platformatic/kafka'
import { writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

const options = JSON.parse(process.argv[2])
const topic = process.argv[3]
const commitIntervalMs = 500
const open = new Set()

const report = (...words) => writeSync(1, `${Date.now()} ${words.join(' ')}\n`)
const causesOf = error => [...new Set([error.message, ...error.errors?.flatMap(causesOf) ?? []])]

/** One consumer, from its start until its first error. */
class Attempt {
  #name
  #consumer
  #stream
  #owned = new Set()
  #uncommitted = new Map()
  #isOver = false
  #failure = Promise.withResolvers()

  constructor (name) {
    this.#name = name
    this.#consumer = new Consumer({ ...options, clientId: name, groupProtocol: 'consumer', retryDelay: 200 })
    this.#consumer.on('consumer:heartbeat:error', ({ error }) => this.#failure.reject(error))
    // If one of these calls fails after a new assignment, the stream stops fetching and reports no error.
    for (const method of ['listOffsets', 'listCommittedOffsets']) {
      const call = this.#consumer[method].bind(this.#consumer)
      this.#consumer[method] = (request, callback) =>
        call(request, (error, offsets) => {
          if (error) this.#failure.reject(error)
          callback(error, offsets)
        })
    }
    // The client has no event for a new assignment.
    let assignments = null
    Object.defineProperty(this.#consumer, 'assignments', {
      get: () => assignments,
      set: value => {
        assignments = value
        if (!this.#isOver) this.#own(new Set(value?.flatMap(({ partitions }) => partitions)))
      }
    })
  }

  async run () {
    const log = error => console.error(Date.now(), this.#name, causesOf(error))
    await Promise.race([this.#consume(), this.#failure.promise]).catch(log)
    this.#isOver = true
    this.#own(new Set())
    this.#stream?.destroy()
    await this.#consumer.close(true).catch(log)
  }

  async #consume () {
    const start = { mode: 'committed', fallbackMode: 'earliest' }
    this.#stream = await this.#consumer.consume({ topics: [topic], ...start, autocommit: false, maxWaitTime: 500 })
    this.#stream.on('error', this.#failure.reject).on('data', message => this.#read(message))
    while (open.has(this.#name) && !this.#isOver) {
      await sleep(commitIntervalMs)
      const offsets = [...this.#uncommitted.values()].filter(({ partition }) => this.#owned.has(partition))
      this.#uncommitted.clear()
      if (offsets.length > 0) await this.#consumer.commit({ offsets })
    }
  }

  #read ({ partition, offset, value }) {
    report(this.#name, this.#owned.has(partition) ? 'read' : 'read-late', partition, value)
    this.#uncommitted.set(partition, { topic, partition, offset: offset + 1n, leaderEpoch: -1 })
  }

  #own (partitions) {
    for (const partition of this.#owned.difference(partitions)) report(this.#name, 'revoked', partition)
    for (const partition of partitions.difference(this.#owned)) report(this.#name, 'assigned', partition)
    this.#owned = partitions
  }
}

/** The client never looks for a new coordinator, so an application has to recreate its consumer after an error. */
async function runMember (name) {
  open.add(name)
  await new Attempt(name).run()
  while (open.has(name)) {
    report(name, 'recreated')
    await sleep(500)
    await new Attempt(name).run()
  }
  report(name, 'closed')
}

for await (const line of createInterface(process.stdin)) {
  const [command, name] = line.split(' ')
  if (command === 'open') runMember(name)
  else open.delete(name)
}
process.exit()
