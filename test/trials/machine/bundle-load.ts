/** Bundles the machine's programs, because the emulator would need minutes to strip the types of their imports. */
import { join } from 'node:path'
import { build } from 'esbuild'

export async function bundleLoads (outdir: string): Promise<void> {
  await build({
    entryPoints: {
      load: join(import.meta.dirname, 'load.ts'),
      cgroups: join(import.meta.dirname, '../cgroups/cases.ts')
    },
    outdir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    plugins: [{
      name: 'omit the code that starts brokers',
      setup ({ onResolve, onLoad }) {
        onResolve({ filter: /\/(kit|support\/(cluster|network))\.ts$/ }, () => ({
          path: 'empty',
          namespace: 'omitted'
        }))
        onLoad({ filter: /^/, namespace: 'omitted' }, () => ({ contents: 'module.exports = {}' }))
      }
    }]
  })
}
