/** Damages a scene, recovers and restores it, and judges the result. Version 0.3 can play either part. */
import { hash } from 'node:crypto'
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import { openRelease } from '../../compat/0.3.0/release.ts'
import { type Damage, damaged } from './damage.ts'
import * as history from './history.ts'
import { type Fault, judge } from './judge.ts'
import { type Method, Model } from './model.ts'
import * as operator from './operator.ts'
import type { Restored } from './recovery.ts'
import { filesIn, type Plan, type Scene } from './scene.ts'

type Recovery = typeof operator

export interface ReleaseParts {
  readonly releaseWrites?: boolean
  readonly releaseRecovers?: boolean
}

export class Trial {
  readonly scene: Scene
  readonly #model: Model
  readonly #recovery: Recovery
  /** Much damage leads to the same backup, which is restored only once. */
  readonly #restored = new Map<string, Restored>()

  private constructor (scene: Scene, recovery: Recovery) {
    this.scene = scene
    this.#model = new Model(scene)
    this.#recovery = recovery
  }

  static async open (plan: Plan, seed: number, { releaseWrites, releaseRecovers }: ReleaseParts = {}): Promise<Trial> {
    const { playScene } = releaseWrites === true ? await loadReleased<typeof history>('./history.ts') : history
    const recovery = releaseRecovers === true ? await loadReleased<Recovery>('./released-operator.ts') : operator
    return new Trial(await playScene(plan, seed), recovery)
  }

  get restores (): number {
    return this.#restored.size
  }

  async faultsOf (method: Method, damages: readonly Damage[]): Promise<Fault[]> {
    const files = damaged(this.scene.files, damages)
    try {
      const recovered = await this.#recovery[method](files)
      const changed = filesIn(files, 'store').find(([name, bytes]) =>
        recovered.store.objects.get(name)?.bytes !== bytes
      )
      if (changed !== undefined) return [['overwritten', changed[0]]]
      const content = hash('sha256', await this.#recovery.contentOf(recovered))
      if (!this.#restored.has(content)) this.#restored.set(content, await this.#recovery.restore(recovered))
      const expected = this.#model.expect(method, files, recovered.manifest)
      return [...judge(expected, recovered, this.#restored.get(content)!)]
    } catch (error) {
      return [['failed', String(error)]]
    }
  }

  /** Names damage with topics in place of their ids. */
  describe (damages: readonly Damage[]): string {
    const texts = damages.map(({ path, kind, position }) =>
      `${path} ${kind}${kind === 'removed' ? '' : ` at ${position}`}`
    )
    return this.scene.logs.reduce(
      (text, { folder, topic, partition }) => text.replaceAll(folder, `${topic}-${partition}`),
      texts.join(' and ') || 'no damage'
    )
  }
}

/** A repair reads no survivor. */
export const methodsFor = (damages: readonly Damage[]): Method[] =>
  damages.every(({ path }) => path.startsWith('store/')) ? ['repair', 'salvage'] : ['salvage']

/** Where version 0.3 has the files that have moved since. */
const earlierPlaces = [
  ['/backup/salvage/', '/broker/salvage/'],
  ['/backup/manifest-objects', '/backup/objects'],
  ['/protocol/domain/', '/domain/'],
  ['/protocol/record/', '/record/'],
  ['/storage/disk/', '/disk/'],
  ['/storage/log/', '/log/']
] as const

/** What version 0.3 calls the exports that were renamed since. */
const earlierNames = [['retentionTiming', 'retentionPace'], ['journalTuning', 'journalPace']] as const

/** Loads a file of this folder so that it takes the product and the simulator from version 0.3. */
async function loadReleased<Module> (file: string): Promise<Module> {
  const parentURL = `${pathToFileURL(openRelease().root)}/test/trials/damage/`
  const hooks = registerHooks({
    load (url, context, next) {
      const loaded = next(url, context)
      if (!url.endsWith('?released')) return loaded
      const source = earlierNames.reduce((text, [now, then]) => text.replaceAll(now, then), String(loaded.source))
      return { ...loaded, source }
    },
    resolve (specifier, context, next) {
      if (!context.parentURL?.endsWith('?released')) return next(specifier, context)
      if (specifier.startsWith('./')) return next(`${specifier}?released`, context)
      return next(earlierPlaces.reduce((path, [now, then]) => path.replace(now, then), specifier), { parentURL })
    }
  })
  return await import(`${file}?released`).finally(() => hooks.deregister())
}
