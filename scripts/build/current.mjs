/** Keeps `dist` up to date: it is built once for each state of the sources. */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

export const root = fileURLToPath(new URL('../..', import.meta.url))
export const dist = join(root, 'dist')
/** It holds the digest of the sources that `dist` was built from, and is missing while `dist` changes. */
export const digestFile = join(dist, 'sources.sha1')

/** An installation without development tools has none. */
export const hasBuildTools = () => existsSync(join(root, 'node_modules/rolldown'))

/** Returns the files below a folder, as relative paths that are the same on every system. */
export function filesIn (folder, prefix = '') {
  return readdirSync(folder, { withFileTypes: true }).flatMap(entry => {
    if (entry.isDirectory()) return filesIn(join(folder, entry.name), `${prefix}${entry.name}/`)
    // Editors and file managers leave hidden files. The build uses neither those nor the READMEs.
    return entry.name.startsWith('.') || entry.name === 'README.md' ? [] : prefix + entry.name
  }).sort()
}

export function sourcesDigest () {
  const settings = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json', 'scripts/build.mjs']
  const paths = [
    ...settings.filter(path => existsSync(join(root, path))),
    ...['src/', 'scripts/build/'].flatMap(folder => filesIn(join(root, folder), folder))
  ]
  const hash = createHash('sha1')
  for (const path of paths) hash.update(`\0${path}\0`).update(readFileSync(join(root, path)))
  return hash.digest('hex')
}

export const isCurrent = () => existsSync(digestFile) && readFileSync(digestFile, 'utf8') === sourcesDigest()

/**
 * Builds if the sources have changed, and exits if that fails. Afterwards, this process and its children start their
 * threads and processes from the build: see src/base/package-files.ts.
 */
export function useCurrentBuild () {
  const { href } = pathToFileURL(dist)
  if (process.env.CURRENT_RINGMQ_BUILD === href) return
  if (!isCurrent()) {
    console.error('The sources have changed, so RingMQ is built again.')
    // Standard output belongs to the command that needs the build.
    const { status } = spawnSync(process.execPath, [join(root, 'scripts/build.mjs'), '--update'], {
      stdio: ['ignore', 2, 2]
    })
    if (status !== 0) process.exit(1)
  }
  process.env.CURRENT_RINGMQ_BUILD = href
}
