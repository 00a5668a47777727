/**
 * Bundles all of `src` for the test processes, with the code that V8 has compiled from it. Loading a thousand modules
 * one by one costs each process a second, and Node's own compile cache holds only their top level.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { join, posix } from 'node:path'
import { pathToFileURL } from 'node:url'
import { brokerV8Flags } from '../../../src/cli/v8-flags.ts'
import { root, sourcesDigest } from '../../build/current.mjs'

const folder = join(root, '.tap/sources')
/** The page runs in a browser. The others are programs with a default export or a top-level `await`. */
const leftOut = /^src\/console\/ui\/|(cli|console)\/main\.ts$|\/(keeper|offload-entry|.*\.d)\.ts$/

/** Builds the bundle unless it exists for the present sources, and returns its path. */
export async function currentBundle (): Promise<string> {
  const current = join(folder, sourcesDigest().slice(0, 12))
  if (!existsSync(current)) {
    // Another run may build at the same time, so the folder appears whole or not at all.
    const draft = `${current}.${process.pid}`
    await bundle(join(draft, 'src.cjs'))
    execFileSync(process.execPath, [...brokerV8Flags, join(import.meta.dirname, 'warm-up.cjs'), join(draft, 'src.cjs')])
    if (existsSync(current)) rmSync(draft, { recursive: true })
    else renameSync(draft, current)
    for (const name of globSync('?'.repeat(12), { cwd: folder })) {
      if (join(folder, name) !== current) rmSync(join(folder, name), { recursive: true, force: true })
    }
  }
  return join(current, 'src.cjs')
}

/** As in the sources, each module runs only when it is first imported. */
async function bundle (outfile: string): Promise<void> {
  const { build } = await import('esbuild')
  const paths = globSync('src/**/*.ts', { cwd: root }).map(path => path.replaceAll('\\', '/'))
  const loaders = paths.filter(path => !leftOut.test(path)).map(path => `'${path}': () => require('./${path}')`)
  await build({
    stdin: { contents: `module.exports = { ${loaders.join()} }`, resolveDir: root },
    outfile,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    packages: 'external',
    charset: 'ascii',
    sourcemap: 'external',
    sourcesContent: false,
    banner: { js: "'use strict';" },
    supported: { 'dynamic-import': false },
    logLevel: 'error',
    plugins: [{
      name: 'own-url',
      setup: ({ onLoad }) =>
        onLoad({ filter: /base[\\/](package-files|load-package)\.ts$/ }, ({ path }) => ({
          loader: 'ts',
          contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path)))
        }))
    }]
  })
}

const maps = new Map<string, SourceMap>()

/** Replaces the places in a bundle, as a stack trace names them, with those in `src`. */
export function withSourcePlaces (text: string): string {
  return text.replace(/[^\s(]*\.tap[\\/]sources[\\/](\w+)[\\/]src\.cjs:(\d+):(\d+)/g, (place, name, line, column) => {
    const file = join(folder, name, 'src.cjs.map')
    if (!existsSync(file)) return place
    const map = maps.getOrInsertComputed(file, () => new SourceMap(JSON.parse(readFileSync(file, 'utf8'))))
    const origin = map.findOrigin(Number(line), Number(column))
    return 'fileName' in origin ? `${posix.join('.tap/sources', name, origin.fileName)}:${origin.lineNumber}` : place
  })
}
