/**
 * Digests everything on which the result of a test file may depend, so that `--again` can tell whether it still holds.
 *
 * - A test file counts only for itself.
 * - Another module of `test`, `bench` or `scripts` counts for the tests that reach it. A module reaches each one whose
 *   path or folder stands in one of its strings, and all below its own folder if it uses `import.meta.dirname`.
 * - The Markdown pages count for the tests that reach a module which names a page or the folder `docs`.
 * - All other files, such as `src`, stored data and the runner itself, count for every test.
 */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { posix } from 'node:path'
import { costsFile } from './costs.ts'

/** The variables that change what a test does. They count for the tests that reach a module which reads them. */
const variables = ['CI', 'TEST_SEED']

const isTest = (path: string): boolean => /^test\/.*\.test\.ts$/.test(path)
const isPage = (path: string): boolean => path.endsWith('.md')
const isModule = (path: string): boolean => /^(test\/|bench\/|scripts\/(?!test\b|build\b)).*\.(ts|[cm]?js)$/.test(path)

/** Returns the paths that a Git command prints, or none outside a repository. */
export function gitPaths (command: string, ...args: string[]): string[] {
  try {
    const options = { encoding: 'utf8', maxBuffer: 2 ** 26, stdio: 'pipe' } as const
    return execFileSync('git', [command, '-z', ...args], options).split('\0').slice(0, -1)
  } catch {
    return []
  }
}

/** Returns the content of each file that Git does not ignore. */
export function readTree (): Map<string, string> {
  const paths = gitPaths('ls-files', '--cached', '--others', '--exclude-standard')
    .filter(path => path !== costsFile && statSync(path, { throwIfNoEntry: false })?.isFile())
  return new Map(paths.sort().map(path => [path, readFileSync(path, 'latin1')]))
}

interface Module {
  /** This covers the module's text, and the pages and variables that it reads. */
  readonly digest: string
  readonly reaches: readonly string[]
}

export class Inputs {
  readonly #tree: ReadonlyMap<string, string>
  readonly #env: NodeJS.ProcessEnv
  readonly #commonDigest: string
  readonly #pagesDigest: string
  /** The modules other than test files, by their own path and by each folder above them. */
  readonly #helpersAt = new Map<string, string[]>()
  readonly #modules = new Map<string, Module>()

  constructor (tree: ReadonlyMap<string, string>, env = process.env) {
    this.#tree = tree
    this.#env = env
    const paths = [...tree.keys()]
    this.#commonDigest = process.version + this.#digestOfFiles(paths.filter(path => !isModule(path) && !isPage(path)))
    this.#pagesDigest = this.#digestOfFiles(paths.filter(isPage))
    for (const path of paths.filter(path => isModule(path) && !isTest(path))) {
      for (let at = path; at !== '.'; at = posix.dirname(at)) this.#helpersAt.getOrInsert(at, []).push(path)
    }
  }

  /** @returns undefined for a file that Git does not list, whose result therefore never holds */
  digestOf (testFile: string): string | undefined {
    if (!this.#tree.has(testFile)) return undefined
    const reached = new Set([testFile])
    let digests = this.#commonDigest
    for (const path of reached) {
      const { digest, reaches } = this.#modules.getOrInsertComputed(path, () => this.#read(path))
      digests += digest
      for (const other of reaches) reached.add(other)
    }
    return hash('sha1', digests)
  }

  #digestOfFiles (paths: readonly string[]): string {
    return hash('sha1', paths.map(path => `${path} ${hash('sha1', this.#tree.get(path)!)}`).join())
  }

  #read (path: string): Module {
    const code = this.#tree.get(path)!.replace(/^\s*(\/\/|\/\*|\* ).*/gm, '')
    const folder = posix.dirname(path)
    const places = /import\.meta\.dirname|__dirname/.test(code) ? [folder] : []
    for (const [, text, next] of code.matchAll(/(?:['"`]|\}[ /])([\w.][\w./-]*)(?=(['"`? $*{]))/g)) {
      // A template or a glob can name anything in the folder that it begins with.
      const name = '$*{'.includes(next!) ? text!.replace(/[^/]*$/, '') : text!
      // These two words also name databases and clients.
      const isWord = /^(test|bench)$/.test(name) && !code.includes(`join('${name}'`)
      if (name !== '' && !isWord) places.push(name, posix.join(folder, name))
    }
    const pages = /\.md\b|['"`/]docs['"`/]/.test(code) ? this.#pagesDigest : ''
    const values = variables.filter(name => code.includes(`env.${name}`)).map(name => this.#env[name])
    return {
      digest: this.#digestOfFiles([path]) + pages + values.join(),
      reaches: [...new Set(places)].flatMap(place => this.#helpersAt.get(place.replace(/\/$/, '')) ?? [])
    }
  }
}
