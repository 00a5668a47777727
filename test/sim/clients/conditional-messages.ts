/** Draws messages that race each other: short delays and holds, and conditions for the newest few keys. */
import { conditionHeaders } from '../../../src/protocol/domain/conditions.ts'
import type { RecordInput } from '../../../src/protocol/record/records.ts'
import type { Conditional } from '../workflow-observations.ts'
import type { SimClient } from './sim-client.ts'

/** Conditions choose among this many of the newest ids. */
const recentMax = 4
const hourMs = 3_600_000

export class ConditionalMessages {
  #count = 0
  /** The idempotency keys so far, and those of held messages alone. */
  readonly #ids = ['none']
  readonly #heldIds = ['none']

  draw (client: SimClient): Conditional {
    const value = `${this.#count++} ${'x'.repeat(client.below(300))}`
    const kind = client.pick(
      'condition',
      'condition',
      'condition',
      'put',
      'put',
      'hold',
      'hold',
      'replace',
      'replace',
      'chain'
    )
    if (kind === 'condition') return { value: client.pick(value, null), condition: this.#drawCondition(client) }
    // A message that waits for an hour makes the leader relocate it.
    const drawMs = (): number =>
      client.random.next() < 0.08 ? hourMs : client.pick(0, client.below(300), client.below(1000))
    const isHeld = kind === 'hold' || (kind === 'replace' && client.random.next() < 0.25)
    const condition = kind === 'chain' || client.random.next() < 0.15 ? { condition: this.#drawCondition(client) } : {}
    const ownId = kind === 'replace' || client.random.next() < 0.03 ? recentIn(this.#ids, client) : `id ${this.#count}`
    this.#ids.push(ownId)
    if (isHeld) this.#heldIds.push(ownId)
    return {
      value,
      ownId,
      replaces: kind === 'replace',
      ...condition,
      ...isHeld && { holdMs: 100 + drawMs() },
      ...(!isHeld || client.random.next() < 0.5) && { delayMs: drawMs() },
      ...client.random.next() < 0.3 && { priority: client.pick(0, 5, 2000) }
    }
  }

  #drawCondition (client: SimClient): NonNullable<Conditional['condition']> {
    const action = client.pick('cancel', 'release')
    return { action, target: recentIn(action === 'cancel' ? this.#ids : this.#heldIds, client) }
  }
}

const recentIn = (ids: readonly string[], client: SimClient): string => client.pick(...ids.slice(-recentMax))

export function recordOf ({ value, delayMs, holdMs, priority, ownId, replaces, condition }: Conditional): RecordInput {
  const headers = [
    ['ringmq-delay-ms', delayMs],
    [conditionHeaders.hold, holdMs],
    [conditionHeaders.priority, priority],
    [replaces === true ? conditionHeaders.replace : 'ringmq-delay-id', ownId],
    [conditionHeaders[condition?.action ?? 'cancel'], condition?.target]
  ] as const
  return {
    value,
    headers: headers.flatMap(([key, value]) => value === undefined ? [] : [{ key, value: String(value) }])
  }
}
