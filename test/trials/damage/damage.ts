/** Chooses and applies damage to the files of a scene. */
import type { RandomSource } from '../../../src/base/prng.ts'
import type { Files } from './scene.ts'

export interface Damage {
  readonly path: string
  readonly kind: typeof kinds[number]
  /** The byte that is changed, or the length that is left. */
  readonly position: number
}

const kinds = ['removed', 'changed', 'truncated'] as const

export function damaged (whole: Files, damages: readonly Damage[]): Files {
  const files = new Map(whole)
  for (const { path, kind, position } of damages) {
    const bytes = Buffer.from(whole.get(path)!)
    bytes[position]! ^= 1 << position % 7
    if (kind === 'removed') files.delete(path)
    else files.set(path, kind === 'changed' ? bytes : bytes.subarray(0, position))
  }
  return files
}

/** Returns each kind of damage to each file. An empty file can only be removed. */
export function singles (files: Files, random: RandomSource): Damage[][] {
  return [...files].flatMap(([path, bytes]) =>
    kinds.slice(0, bytes.length === 0 ? 1 : undefined).map(kind => [damageTo(files, path, kind, random)])
  )
}

/** Two files matter together mostly if they hold data of one log, so a third of the pairs are drawn in each way. */
export function pair (files: Files, random: RandomSource): Damage[] {
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random.next() * items.length)]!
  const way = pick(['any files', 'data', 'one log'])
  const paths = [...files.keys()].filter(path => way === 'any files' || /^store|\.log$/.test(path))
  const first = pick(paths)
  const ofLog = [...files.keys()].filter(path =>
    path.includes(`/${first.split('/').at(-2)}/`) && !path.endsWith('index')
  )
  const second = pick((way === 'one log' && ofLog.length > 1 ? ofLog : paths).filter(path => path !== first))
  return [first, second].map(path => damageTo(files, path, pick(kinds), random))
}

/** Spares the zeros with which a segment may end, and the newline of a manifest. */
function damageTo (files: Files, path: string, kind: Damage['kind'], random: RandomSource): Damage {
  const length = Math.max(0, files.get(path)!.findLastIndex(byte => byte !== 0))
  return { path, kind, position: Math.floor(random.next() * length) }
}
