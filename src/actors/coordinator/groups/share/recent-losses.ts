/** Remembers, for metrics and alerts, how many offsets were recently deleted before a share group finished them. */

/** A group's sum is forgotten after this time without a further loss. */
const rememberedMs = 15 * 60_000

export class RecentLosses {
  /** Keyed by the group's object in the table, so that a deleted group leaves nothing behind. */
  readonly #losses = new WeakMap<object, { readonly count: number, readonly untilMs: number }>()

  of (group: object, wallMs: number): number {
    const loss = this.#losses.get(group)
    return loss !== undefined && wallMs < loss.untilMs ? loss.count : 0
  }

  add (group: object, count: number, wallMs: number): void {
    this.#losses.set(group, { count: this.of(group, wallMs) + count, untilMs: wallMs + rememberedMs })
  }
}
