/**
 * Builds `dist`: the library's modules and types, the bundles, and the console's page. It runs on Node.js 20 too,
 * because npm calls it with the user's own when it installs the package from git. `npm run check` checks the types.
 *
 *   --update       keeps the files of earlier builds, which a running broker may still load
 *   --page         builds only the page
 *   --maps FOLDER  writes the same code with source maps to another folder, for measuring coverage
 */
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { digestFile, dist, filesIn, hasBuildTools, root, sourcesDigest } from './build/current.mjs'
import { filesReachedFrom } from './build/imports.mjs'

// An installation without development tools runs from its sources; only packing needs dist.
if (!hasBuildTools() && ['ci', 'install'].includes(process.env.npm_command ?? '')) process.exit()
const [{ bundlePage }, { bundleLibrary, bundlePrograms }] = await Promise.all([
  import('./build/page.mjs'),
  import('./build/bundles.mjs')
])

const entries = { index: 'index', client: 'client/index', jobs: 'jobs/index' }
const mode = process.argv[2]
if (mode === '--maps') {
  await buildCode(process.argv[3], { hasMaps: true })
  process.exit()
}
const digest = sourcesDigest()
mkdirSync(dist, { recursive: true })
const folder = mkdtempSync(join(dist, '.new-'))
try {
  await bundlePage(root, folder)
  if (mode !== '--page') await buildCode(folder, { hasMaps: false })
  install(filesIn(folder))
  if (mode !== '--page' && sourcesDigest() === digest) writeFileSync(digestFile, digest)
} catch (error) {
  console.error(error.message)
  process.exitCode = 1
} finally {
  rmSync(folder, { recursive: true, force: true })
}

async function buildCode (folder, { hasMaps }) {
  await bundlePrograms(root, folder, { hasMaps })
  await bundleLibrary(root, folder, entries, { hasMaps })
  chmodSync(join(folder, 'cli/main.js'), 0o755)
  const compiler = ['node_modules/typescript-native/bin/tsc', '-p', 'tsconfig.build.json', '--noCheck']
  const flags = ['--outDir', folder, ...hasMaps ? ['--sourceMap'] : []]
  execFileSync(process.execPath, [...compiler, ...flags], { cwd: root, stdio: 'inherit' })
  // The compiler declares every module, but a program can see only what the entry points' declarations import.
  const visible = filesReachedFrom(folder, Object.values(entries), '.d.ts')
  for (const path of filesIn(folder)) if (path.endsWith('.d.ts') && !visible.has(path)) rmSync(join(folder, path))
}

/** Renames the changed files into place, so that no running broker or second build sees half of a file. */
function install (paths) {
  const isSame = path =>
    existsSync(join(dist, path)) && readFileSync(join(dist, path)).equals(readFileSync(join(folder, path)))
  const changed = paths.filter(path => !isSame(path))
  if (changed.length > 0) rmSync(digestFile, { force: true })
  for (const path of changed) {
    mkdirSync(dirname(join(dist, path)), { recursive: true })
    renameSync(join(folder, path), join(dist, path))
  }
  if (mode !== undefined) return
  const wanted = new Set(paths)
  for (const path of filesIn(dist)) if (!wanted.has(path)) rmSync(join(dist, path), { force: true })
}
