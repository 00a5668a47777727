/**
 * Makes a script take effect once, however often it is sent. Each call has a rising sequence number, and a *slot* that
 * no other unanswered call of its program has. The script stores its response in that slot, as a *receipt*. Slots are
 * used again, so a program has only as many receipts in a topic as it has had calls in flight.
 *
 * ```
 *   PREFIX:{topic:NAME}:receipts:SENDER    hash from a slot to the sequence number and response of its latest call
 * ```
 *
 * | events | what happens |
 * |---|---|
 * | a response is lost, and the job ends and frees its idempotency key | the retry gets the stored response |
 * | the first copy arrives after its retry and later calls | its slot has at least its number, so it does not run |
 * | the response to a claim is lost | the retry gets its outcomes' answers, and the jobs that are still reserved |
 * | none of those jobs is still reserved | a recall ends that claim, and a new one follows |
 * | a claim times out | it keeps its slot until a *recall* has found its jobs, which are then given back |
 * | the server loses its last writes | the receipts are lost with the changes, and the retries run |
 * | it has then given a put's id to another job of the topic | the put overwrites nothing, and takes a new id |
 * | a put is refused, and the server recovers before the next | that one misses its receipt, and is refused too |
 * | a claim finds nothing, and its second copy finds jobs | if the first response counts, a recall follows |
 */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import type { Kind } from './request.ts'
import { claimingAgain, scripts } from './scripts.ts'

/** A recall changes nothing that the earlier attempts have not, and keeps those from running later. */
export const Attempt = { first: 'first', again: 'again', recall: 'recall' } as const
export type Attempt = keyof typeof Attempt

export interface Call {
  readonly slot: number
  readonly sequence: number
  /** The script's last argument, without the {@link Attempt}. */
  readonly text: string
  sends: number
  hasEnded: boolean
}

/** How long a delayed request may still arrive after its caller has timed out. */
const lateMsMax = 60_000
const keepMsMax = 24 * 3_600_000

export class Receipts {
  readonly #prefix: string
  readonly #freeSlots: number[] = []
  #slots = 0
  #sequence = 0

  constructor (timeoutMs: number) {
    this.#prefix = `${uuidHex(cryptoRandom)} ${Math.ceil(Math.min(timeoutMs + lateMsMax, keepMsMax))}`
  }

  begin (): Call {
    const slot = this.#freeSlots.pop() ?? this.#slots++
    const sequence = ++this.#sequence
    return { slot, sequence, text: `${this.#prefix} ${slot} ${sequence}`, sends: 0, hasEnded: false }
  }

  end (call: Call): void {
    call.hasEnded = true
    this.#freeSlots.push(call.slot)
  }
}

/** These scripts only do what is due, so they are harmless at any time. */
const chores = ['sweep', 'nextReady', 'tidy']
const changing: ReadonlySet<string> = new Set(
  Object.entries(scripts).filter(([name, lua]) => !chores.includes(name) && !lua.startsWith('#!lua flags=no-writes'))
    .map(([name]) => name)
)

const adding: ReadonlySet<string> = new Set(
  Object.entries(scripts).filter(([, lua]) => lua.startsWith('#!lua\n')).map(([name]) => name)
)

/** Every script that is no read has a receipt. A chore counts as a read, because it can be lost or overtaken. */
export const kindOf = (name: string): Kind => adding.has(name) ? 'put' : changing.has(name) ? 'change' : 'read'

/** Of its jobs, a claim's receipt has only the ids, and lasts as long as they may need it. An idle poll writes none. */
const savingClaim = `
if attempt == '${Attempt.recall}' then response = { {}, {} } end
if #response[1] + #response[2] == 0 and attempt == '${Attempt.first}' then return response end
saved = { response[1], {} }
for i, job in ipairs(response[2]) do saved[2][i], keep = job[1], math.max(keep, math.min(job[3], ${keepMsMax})) end`

const bodyOf = (lua: string): string => lua.slice(lua.indexOf('\n'))

const withReceipt = (name: string, lua: string): string => `${lua.slice(0, lua.indexOf('\n'))}
local sender, keep, slot, sequence, attempt, earlierSlot, earlier =
  table.remove(ARGV):match('(%w+) (%d+) (%d+) (%d+) (%a+) ?(%d*) ?(%d*)')
local receipts = KEYS[1]:sub(1, -6) .. 'receipts:' .. sender
local receipt = redis.call('HGET', receipts, slot)
if receipt then
  local latest, saved = cmsgpack.unpack(receipt)
  if latest > tonumber(sequence) then return nil end
  -- WAIT covers only what its own connection has written, so a retry must write something.
  if latest == tonumber(sequence) then redis.call('HSET', receipts, slot, receipt) ${
    name === 'claim' ? bodyOf(claimingAgain) : 'return saved'
  } end
end
if earlier ~= '' then
  local before = redis.call('HGET', receipts, earlierSlot)
  if not before or cmsgpack.unpack(before) < tonumber(earlier) then
    return redis.error_reply('TRYAGAIN an earlier put of this program has not been stored')
  end
end
local response = attempt ~= '${Attempt.recall}' and (function () ${bodyOf(lua)}
end)()
local saved = response
${name === 'claim' ? savingClaim : ''}
redis.call('HSET', receipts, slot, cmsgpack.pack(tonumber(sequence), saved))
if not receipt then redis.call('PEXPIRE', receipts, keep, 'NX') end
redis.call('PEXPIRE', receipts, keep, 'GT')
return response`

/** All scripts, each in a form that is safe to repeat. */
export const repeatableScripts = Object.fromEntries(
  Object.entries(scripts).map(([name, lua]) => [name, changing.has(name) ? withReceipt(name, lua) : lua])
)
