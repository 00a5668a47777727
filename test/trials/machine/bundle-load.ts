/** Bundles load.ts, because the emulator would need minutes to strip the types of all that it imports. */
import { join } from 'node:path'
import { build } from 'esbuild'

export async function bundleLoad (outfile: string): Promise<void> {
  await build({
    entryPoints: [join(import.meta.dirname, 'load.ts')],
    outfile,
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
