/**
 * Lets simultaneous requests share one rendering of the metrics. A page takes five times its size while it is rendered,
 * and its request is too small for the input gate. An overloaded broker therefore waits before it renders a large one.
 */
import type { Gateway } from '../gateway/gateway.ts'
import type { MetricsPage } from './metrics-page.ts'

/** The pause and the waits for the page's figures must stay well below the ten seconds that a scrape may take. */
export const pagePause = { lengthMin: 2 ** 20, ms: 2000 }

interface Dependencies {
  readonly memory: Pick<Gateway['memory'], 'isOverloaded'>
  readonly later: (delayMs: number, callback: () => void) => void
  readonly render: () => Promise<MetricsPage>
}

export class SharedPage {
  readonly #dependencies: Dependencies
  #rendering: Promise<MetricsPage> | undefined
  #wasLarge = false

  constructor (dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  async read (): Promise<MetricsPage> {
    return await (this.#rendering ??= this.#render().finally(() => (this.#rendering = undefined)))
  }

  async #render (): Promise<MetricsPage> {
    const { memory, later, render } = this.#dependencies
    if (this.#wasLarge && memory.isOverloaded) await new Promise<void>(resolve => later(pagePause.ms, resolve))
    const page = await render()
    this.#wasLarge = page.text.length >= pagePause.lengthMin
    return page
  }
}
