/**
 * Starts a new protocol API: `npm run new:api -- describeLogDirs 35 0 1` writes its definition with versions 0 to 1,
 * names it in src/protocol/api-list.ts, and says what is left to do by hand.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as jobApis from '../src/protocol/apis/jobs.ts'

export interface NewApi {
  /** In camel case, as `ApiName` has it. */
  readonly name: string
  readonly key: number
  readonly versions: readonly [number, number]
}

const template = (
  { name, key, versions: [first, last] }: NewApi
): string => `/** What it does, in a sentence or two, and what each version adds. */
import { defineApi } from '../api.ts'
import { int16, int32 } from '../schema.ts'

export const ${name} = defineApi({
  key: ${key},
  name: '${name}',
  versions: [${first}, ${last}],
  flexibleSince: 0,
  request: {
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16()
  }
})
`

/** Writes the definition below `root` and returns its path. @throws Error  the name or the key is bad or taken */
export function createApi (root: string, api: NewApi): string {
  const { name, key, versions: [first, last] } = api
  if (!/^[a-z][a-zA-Z]+$/.test(name)) throw new Error(`${name}: a name in camel case is wanted`)
  if (![key, first, last].every(number => Number.isInteger(number) && number >= 0 && number <= 32767) || first > last) {
    throw new Error('key and versions are numbers from 0 to 32767, in order')
  }
  const folder = join(root, 'src/protocol')
  const listFile = join(folder, 'api-list.ts')
  const list = readFileSync(listFile, 'utf8')
  const fileName = name.replace(/[A-Z]/g, letter => `-${letter.toLowerCase()}`) + '.ts'
  const file = join(folder, 'apis', fileName)
  const keys = keysByName(folder, list)
  const owner = [...keys].find(([, taken]) => taken === key)?.[0] ??
    Object.values(jobApis).find(job => job.key === key)?.name
  if (owner !== undefined) throw new Error(`key ${key} belongs to ${owner}`)
  if (existsSync(file) || keys.has(name) || name in jobApis) throw new Error(`${name} is there already`)
  const next = [...keys].find(([, other]) => other > key)?.[0]
  const nextLine = next === undefined ? 'export * from' : `export { ${next} }`
  writeFileSync(file, template(api))
  writeFileSync(listFile, list.replace(nextLine, `export { ${name} } from './apis/${fileName}'\n${nextLine}`))
  return file
}

/** The APIs in the list with the keys in their files. */
function keysByName (folder: string, list: string): Map<string, number> {
  return new Map([...list.matchAll(/^export \{ (\w+) \} from '\.\/(apis\/.*)'$/gm)].map(([, name, path]) => {
    const key = /^ {2}key: (\d+),$/m.exec(readFileSync(join(folder, path!), 'utf8'))?.[1]
    return [name!, Number(key)]
  }))
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const [name = '', key = '', first = '0', last = first] = process.argv.slice(2)
  if (key === '') {
    console.error('npm run new:api -- NAME KEY [FIRST-VERSION [LAST-VERSION]]')
    process.exitCode = 2
  } else {
    const file = createApi(process.cwd(), { name, key: Number(key), versions: [Number(first), Number(last)] })
    console.log(`${file} is written and listed in src/protocol/api-list.ts. What is left:
  1. its fields, and since when it is flexible
  2. frames written by hand, in test/protocol/golden/frames.ts
  3. node test/protocol/golden.integration.test.ts --rewrite
  4. its handler, in src/net/kafka/routes.ts
  5. npm run docs protocol`)
  }
}
