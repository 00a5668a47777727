/**
 * Digests everything on which the result of a test or trial may depend, to tell whether a kept result still holds.
 *
 * - The source, the packages, the build and the runner count for every test.
 * - A test file counts only for itself, and for a program that names it.
 * - The Markdown pages count for the tests that reach a module which names a page or the folder `docs`.
 * - Any other file, such as a helper or stored data, counts for the tests that reach it. A module reaches each file
 *   whose path or folder stands in one of its strings, and all below its own folder if it computes a path from that.
 *
 * The digest misses installed programs, and that a few tests check the text of other test files. `.ci/run` therefore
 * trusts no recorded result.
 */
import { hash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { posix } from 'node:path'
import { resultsFile } from '../trial/results.ts'
import { gitPaths } from './changes.ts'
import { costsFile } from './costs.ts'

/** The variables that change what a test does. They count for the tests that reach a module which reads them. */
const variables = ['CI', 'TEST_SEED']

const isTest = (path: string): boolean => /^test\/.*\.test\.ts$/.test(path)
const isPage = (path: string): boolean => path.endsWith('.md')
const isCommon = (path: string): boolean =>
  /^(src\/|scripts\/(test|build)\b|(package|tsconfig)[^/]*\.json$)/.test(path) && !isPage(path)
const isModule = (path: string): boolean => /^(test|bench|scripts)\/.*\.(ts|[cm]?js)$/.test(path)

/** Returns a path and the folders above it. */
export function withFolders (path: string): string[] {
  return path === '.' ? [] : [path, ...withFolders(posix.dirname(path))]
}

/** Returns the content of each file that Git does not ignore, except those that runs of tests write. */
export function readTree (): Map<string, string> {
  const paths = gitPaths('ls-files', '--cached', '--others', '--exclude-standard')
    .filter(path => path !== costsFile && path !== resultsFile && statSync(path, { throwIfNoEntry: false })?.isFile())
  return new Map(paths.sort().map(path => [path, readFileSync(path, 'latin1')]))
}

interface Input {
  /** This covers the file's text, and the pages and variables that it reads. */
  readonly digest: string
  /** The strings of a module that may be the path of a file or folder. */
  readonly places: readonly string[]
}

export class Inputs {
  readonly #tree: ReadonlyMap<string, string>
  readonly #env: NodeJS.ProcessEnv
  readonly #commonDigest: string
  readonly #pagesDigest: string
  /** The files that count only where they are reached, by their own path and by each folder above them. */
  readonly #filesAt = new Map<string, string[]>()
  readonly #inputs = new Map<string, Input>()

  constructor (tree: ReadonlyMap<string, string>, env = process.env) {
    this.#tree = tree
    this.#env = env
    const paths = [...tree.keys()]
    this.#commonDigest = process.version + this.#digestOfFiles(paths.filter(isCommon))
    this.#pagesDigest = this.#digestOfFiles(paths.filter(isPage))
    for (const path of paths.filter(path => !isCommon(path) && !isPage(path))) {
      for (const at of isTest(path) ? [path] : withFolders(path)) this.#filesAt.getOrInsert(at, []).push(path)
    }
  }

  /** @returns undefined for a file that Git does not list, whose result therefore never holds */
  digestOf (program: string): string | undefined {
    if (!this.#tree.has(program)) return undefined
    return hash('sha1', this.#commonDigest + this.#reachedBy(program).map(({ digest }) => digest).join())
  }

  /** Returns the paths of the files and folders that a test or its helpers name, also those of `src` and `docs`. */
  placesOf (program: string): Set<string> {
    return new Set(this.#reachedBy(program).flatMap(({ places }) => places))
  }

  #reachedBy (program: string): Input[] {
    const reached = new Set([program])
    const inputs: Input[] = []
    for (const path of reached) {
      const input = this.#inputs.getOrInsertComputed(path, () => this.#read(path))
      inputs.push(input)
      for (const place of input.places) for (const other of this.#filesAt.get(place) ?? []) reached.add(other)
    }
    return inputs
  }

  #digestOfFiles (paths: readonly string[]): string {
    return hash('sha1', paths.map(path => `${path} ${hash('sha1', this.#tree.get(path)!)}`).join())
  }

  #read (path: string): Input {
    if (!isModule(path)) return { digest: this.#digestOfFiles([path]), places: [] }
    const code = this.#tree.get(path)!.replace(/^\s*(\/\/|\/\*|\* ).*/gm, '')
    const folder = posix.dirname(path)
    // A string that follows the module's folder says more exactly what is meant.
    const places = /(import\.meta\.dirname|__dirname)(?!, '[\w.][\w./-]*')/.test(code) ? [folder] : []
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
      places: [...new Set(places.map(place => place.replace(/\/$/, '')))]
    }
  }
}
