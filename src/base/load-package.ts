/**
 * Loads a package when it is needed, in a way that bundlers do not follow: they cannot bundle native code, and must not
 * fail at an optional package that is not installed. A bundled program finds the package beside its bundle.
 */
import { isErrorNamed } from './host/realms.ts'

/**
 * @param through  for an indirect dependency, the packages that lead to it, because not every installer hoists it
 * @throws Error  the package cannot be loaded; the message names the package and the reason
 */
export function loadPackage<Package> (name: string, through: readonly string[] = []): Package {
  // `createRequire` is looked up at run time, because webpack would rewrite its calls if it were imported.
  const { createRequire } = process.getBuiltinModule('node:module')
  let cause: unknown
  // Fall back to `__filename`: in CommonJS, `import.meta.url` is missing (esbuild) or a build-time path (webpack).
  for (const origin of [() => import.meta.url, () => __filename]) {
    try {
      const dependent = through.reduce((from, next) => createRequire(from).resolve(next), origin())
      return createRequire(dependent)(name) as Package
    } catch (error) {
      if (!isErrorNamed(error, 'ReferenceError')) cause = error
    }
  }
  const reason = String((cause as Error).message).split('\n')[0]
  throw new Error(`the package ${name} cannot be loaded: ${reason}`, { cause })
}
