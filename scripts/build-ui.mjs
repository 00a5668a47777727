/** Bundles the console's page from src/ui into dist/ui, with the licence notices of the libraries in the bundle. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const root = fileURLToPath(new URL('..', import.meta.url))
const outdir = join(root, 'dist/ui')

const { metafile, outputFiles } = await build({
  absWorkingDir: root,
  entryPoints: [
    { in: 'src/ui/main.tsx', out: 'console' },
    { in: 'src/ui/styles/console.css', out: 'console' },
    { in: 'src/ui/index.html', out: 'index' },
    { in: 'src/ui/icon.svg', out: 'icon' }
  ],
  loader: { '.html': 'copy', '.svg': 'copy' },
  outdir,
  bundle: true,
  minify: true,
  format: 'esm',
  target: ['chrome123', 'firefox128', 'safari17.5'],
  banner: { js: '/*! The licences of the bundled libraries are in licenses.txt. */' },
  metafile: true,
  write: false
})

const packages = new Set(
  Object.keys(metafile.inputs).flatMap(path => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [])
)
const notices = [...packages].sort().map(folder => {
  const { name, version } = JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
  return `${name} ${version}\n\n${readFileSync(join(root, folder, 'LICENSE'), 'utf8').trim()}\n`
})

mkdirSync(outdir, { recursive: true })
for (const { path, contents } of outputFiles) replace(basename(path), contents)
replace('licenses.txt', notices.join(`\n${'-'.repeat(80)}\n\n`))

/** A running broker serves these files, and must never see half of one. */
function replace (name, contents) {
  const temporary = join(outdir, `${name}.${process.pid}`)
  writeFileSync(temporary, contents)
  renameSync(temporary, join(outdir, name))
}
