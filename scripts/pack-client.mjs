/**
 * Packs `ringmq-client`, which has the SDK and the job library without the broker. Its modules are those of `ringmq`,
 * and its manifest is derived from that package's, so the two cannot differ.
 *
 * `npm run pack:client -- [FOLDER]` writes the file to that folder, or to `packages`, and prints its path. It does not
 * belong beside the file of `npm pack`, which scripts find as `ringmq-*.tgz`.
 */
import { execSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { bundleLibrary } from './build/bundles.mjs'
import { dist, root, useCurrentBuild } from './build/current.mjs'
import { filesReachedFrom } from './build/imports.mjs'

const entries = { client: 'client/index', jobs: 'jobs/index' }
/** test/tidy.test.ts checks that the two libraries import no other packages. */
const required = ['@node-rs/crc32', 'croner', 'lz4-napi', 'snappy']
const optional = ['@opentelemetry/api', 'ioredis', 'mysql2']

const readme = `# ringmq-client

The SDK and the job library of RingMQ, for programs that connect to a broker or run a job queue without one.

\`\`\`js
import { RingMQ } from 'ringmq-client'
import { Task } from 'ringmq-client/jobs'
\`\`\`

These export the same as \`ringmq/client\` and \`ringmq/jobs\`. The package \`ringmq\` also has the broker, the command
line and the manual.
`

function manifest () {
  const whole = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const pick = (from, names) => Object.fromEntries(names.map(name => [name, from[name]]))
  return {
    name: 'ringmq-client',
    description: "RingMQ's SDK and job library, without the broker",
    ...pick(whole, ['version', 'license', 'type', 'engines']),
    exports: { '.': whole.exports['./client'], './jobs': whole.exports['./jobs'] },
    types: whole.exports['./client'].types,
    typesVersions: { '*': pick(whole.typesVersions['*'], ['jobs']) },
    dependencies: pick(whole.dependencies, required),
    peerDependencies: pick(whole.peerDependencies, optional),
    peerDependenciesMeta: pick(whole.peerDependenciesMeta, optional)
  }
}

useCurrentBuild()
const destination = resolve(process.argv[2] ?? join(root, 'packages'))
const folder = mkdtempSync(join(tmpdir(), 'ringmq-client-'))
try {
  for (const ending of ['.js', '.d.ts']) {
    for (const path of filesReachedFrom(dist, Object.values(entries), ending)) {
      cpSync(join(dist, path), join(folder, 'dist', path))
    }
  }
  await bundleLibrary(root, join(folder, 'dist'), entries)
  cpSync(join(root, 'LICENSE'), join(folder, 'LICENSE'))
  writeFileSync(join(folder, 'README.md'), readme)
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest(), undefined, 2)}\n`)
  // On Windows, only a shell can start npm.
  const name = execSync('npm pack --loglevel=error', { cwd: folder, encoding: 'utf8' }).trim()
  mkdirSync(destination, { recursive: true })
  cpSync(join(folder, name), join(destination, name))
  console.log(join(destination, name))
} finally {
  rmSync(folder, { recursive: true, force: true })
}
