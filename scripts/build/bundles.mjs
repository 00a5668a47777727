/**
 * Bundles what a thread or process starts with, because loading hundreds of modules takes longer than running them.
 * Names are not shortened, so that stack traces stay readable.
 */
import { isBuiltin } from 'node:module'
import { isAbsolute, join, normalize } from 'node:path'
import { build } from 'rolldown'
import { writeLicenses } from './licenses.mjs'
import { outsideJest } from './outside-jest.mjs'

/**
 * The entry points, each with the sets of modules that it loads together. A set includes its static imports. Without
 * the sets, every lazy import would cut the code that it shares with them into further small files.
 */
const programs = {
  'broker/reactor-thread': {
    reactor: ['broker/reactor-thread'],
    controller: ['broker/reactor/control-actors']
  },
  'cli/main': {
    main: ['cli/main'],
    arguments: ['cli/base-program'],
    broker: ['cli/base-program', 'broker/broker', 'broker/main/open-directory'],
    client: ['cli/program', 'client/cluster/cluster', 'cli/profiles/target', 'cli/profiles/profile']
  },
  'console/main': {
    main: ['console/main'],
    server: ['console/child', 'console/api/app', 'console/ui-files']
  }
}

/**
 * Every start loads these packages, which have over 60 files. All others stay outside the bundles. That includes comlink, so
 * that a thread which needs a preload to find packages fails at once, and is started again with it.
 */
const startPackages = /^(@exodus\/bytes|@msgpack\/msgpack|commander|pino|valibot)(\/|$)/
const isPackage = name => !name.startsWith('.') && !isAbsolute(name)

const sourceIn = root => name => join(root, 'src', `${name}.ts`)

/** Every file lies two folders below the package's root, which src/base/package-files.ts relies on. */
const bundle = (root, options, output) =>
  build({
    cwd: root,
    platform: 'node',
    // Unused code can be left out only of ES modules.
    resolve: { mainFields: ['module', 'main'] },
    transform: { target: 'node22.15' },
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    ...options,
    output: {
      minify: false,
      minifyInternalExports: false,
      comments: false,
      // Each thread keeps the text, and one character beyond Latin-1 would double its size.
      charset: 'ascii',
      ...output
    }
  })

export async function bundlePrograms (root, folder, { hasMaps }) {
  const source = sourceIn(root)
  const staysOutside = (name, importer) =>
    isBuiltin(name) || (isPackage(name) && !startPackages.test(name) && importer.startsWith(join(root, 'src')))
  const bundled = []
  for (const [entry, sets] of Object.entries(programs)) {
    const options = { input: { [entry]: source(entry) }, preserveEntrySignatures: false, external: staysOutside }
    const { output } = await bundle(root, options, {
      dir: folder,
      sourcemap: hasMaps && 'hidden',
      // With the hash, a running broker can never load a file of another build.
      chunkFileNames: `bundles/${entry.split('/')[0]}-[name]-[hash].js`,
      codeSplitting: { groups: [{ name: chunkNamer(sets, source), includeDependenciesRecursively: false }] }
    })
    bundled.push(...output.flatMap(file => file.moduleIds ?? []))
  }
  writeLicenses(root, bundled, join(folder, 'bundles'))
}

/**
 * Writes the library as CommonJS, because Jest cannot load ES modules without a flag. Node.js itself never uses these
 * files.
 * @param entries  maps the name of each file to its module
 */
export async function bundleLibrary (root, folder, entries, { hasMaps = false } = {}) {
  const input = Object.fromEntries(Object.entries(entries).map(([name, module]) => [name, sourceIn(root)(module)]))
  await bundle(
    root,
    { input, preserveEntrySignatures: 'strict', external: isPackage },
    {
      // Only the embedded broker uses those packages.
      ...'index' in entries && outsideJest,
      dir: folder,
      sourcemap: hasMaps && 'hidden',
      format: 'cjs',
      dynamicImportInCjs: false,
      entryFileNames: 'cjs/[name].cjs',
      chunkFileNames: 'cjs/[name]-[hash].cjs'
    }
  )
}

/** Returns a function that names a module's chunk after the sets that contain it. */
function chunkNamer (sets, source) {
  let members
  return (id, context) => {
    // An entry point may await a lazy import, which would hang if it imported the entry point's own chunk.
    if (context.getModuleInfo(id)?.isEntry) return null
    members ??= Object.entries(sets).map(([name, roots]) => {
      const ids = new Set(roots.map(source))
      for (const member of ids) {
        for (const imported of context.getModuleInfo(member).importedIds) if (isAbsolute(imported)) ids.add(imported)
      }
      return { name, ids }
    })
    const names = members.filter(({ ids }) => ids.has(normalize(id))).map(({ name }) => name)
    // The first set is always loaded, so nothing is gained by dividing it.
    return names[0] === members[0].name ? names[0] : names.join('-') || null
  }
}
