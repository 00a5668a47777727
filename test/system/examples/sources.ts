/** Lets an example import the package from its sources, so that it runs without a build. */
const packageFiles = { ringmq: '../../../src/index.ts', 'ringmq/jobs': '../../../src/jobs/index.ts' }

export function withSources (example: string): string {
  return Object.entries(packageFiles).reduce(
    (text, [name, path]) => text.replaceAll(`'${name}'`, `'${import.meta.resolve(path)}'`),
    example
  )
}
