/** Bundles the console's page with its libraries' licence notices. It uses esbuild, which also bundles CSS. */
import { join } from 'node:path'
import { build } from 'esbuild'
import { writeLicenses } from './licenses.mjs'

export async function bundlePage (root, folder) {
  const outdir = join(folder, 'ui')
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [
      { in: 'src/console/ui/main.tsx', out: 'console' },
      { in: 'src/console/ui/styles/console.css', out: 'console' },
      { in: 'src/console/ui/index.html', out: 'index' },
      { in: 'src/console/ui/icon.svg', out: 'icon' }
    ],
    loader: { '.html': 'copy', '.svg': 'copy' },
    outdir,
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['chrome123', 'firefox128', 'safari17.5'],
    banner: { js: '/*! The licences of the bundled libraries are in licenses.txt. */' },
    metafile: true
  })
  writeLicenses(root, Object.keys(metafile.inputs), outdir)
}
