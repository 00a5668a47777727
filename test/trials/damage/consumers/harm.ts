/** Flips a bit in a log's last or middle batch, or removes one kind of file. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, rmSync } from 'node:fs'
import { flipBit } from '../../../support/bit-flips.ts'
import { batchesIn } from '../batches.ts'
import { fields, files } from '../harms.ts'

type Part = keyof typeof fields | 'record'
export type Harm = `${'last' | 'middle'} ${Part}` | `no ${typeof files[number]}`

const parts = [...Object.keys(fields), 'record'] as Part[]
export const harms: readonly Harm[] = [
  ...parts.flatMap(part => [`last ${part}`, `middle ${part}`] as const),
  ...files.map(file => `no ${file}` as const)
]

export function inflict (harm: Harm, folder: string): void {
  const [where, what] = harm.split(' ') as [string, string]
  if (where === 'no') {
    const paths = globSync(what === 'folder' ? folder : `${folder}/*${what}`)
    assert.notEqual(paths.length, 0, `${folder} has ${harm}`)
    for (const path of paths) rmSync(path, { recursive: true })
    return
  }
  const path = globSync(`${folder}/*.log`).sort().at(-1)!
  const all = batchesIn(readFileSync(path))
  const named = all.filter(({ names }) => names.length > 0)
  // The middle is counted from the start, so that it is the same batch in a replica that lags.
  const { position, bytes } = (named.length > 0 ? named : all).at(where === 'last' ? -1 : 2)!
  const at = what === 'record' ? bytes.length - 3 : fields[what as keyof typeof fields]
  flipBit(path, position + at, bytes[at]!)
}
