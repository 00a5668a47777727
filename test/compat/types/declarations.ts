/** The declaration files of several versions in one compiler, so that they share the types of Node.js. */
import { execFile } from 'node:child_process'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import ts from 'typescript'
import { projectRoot } from '../../support/folders.ts'

/** Maps the name that a program imports to its declaration file. */
export type EntryPoints = Readonly<Record<string, string>>

/** @param folder  contains the declarations, as `dist` does */
export const entryPointsIn = (folder: string): EntryPoints => ({
  ringmq: join(folder, 'index.d.ts'),
  'ringmq/client': join(folder, 'client/index.d.ts'),
  'ringmq/jobs': join(folder, 'jobs/index.d.ts')
})

/** Writes the declarations of an unpacked release into its folder, where later runs find them. */
export async function emitDeclarations (root: string): Promise<EntryPoints> {
  const folder = join(root, 'declarations')
  if (existsSync(folder)) return entryPointsIn(folder)
  const unfinished = `${folder}.${process.pid}`
  const compiler = join(projectRoot, 'node_modules/typescript-native/bin/tsc')
  const flags = ['-p', 'tsconfig.build.json', '--noCheck', '--emitDeclarationOnly', '--outDir', unfinished]
  await promisify(execFile)(process.execPath, [compiler, ...flags], { cwd: root })
  renameSync(unfinished, folder)
  return entryPointsIn(folder)
}

/** @param earlier  a program whose files need not be parsed again */
export function compile (versions: readonly EntryPoints[], earlier?: ts.Program): ts.Program {
  const options = {
    strict: true,
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.esnext.d.ts'],
    types: [],
    typeRoots: [join(projectRoot, 'node_modules/@types')]
  }
  const host = ts.createCompilerHost(options)
  return ts.createProgram(versions.flatMap(version => Object.values(version)), options, {
    ...host,
    getSourceFile: (path, ...rest) => earlier?.getSourceFile(path) ?? host.getSourceFile(path, ...rest)
  })
}

/** Maps each use that does not compile to an error of it. @param path  a file that `programOf` has written */
export function errorsIn (program: ts.Program, path: string): Map<string, string> {
  const source = program.getSourceFile(path)!
  const lines = source.text.split('\n')
  const errors = [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)]
  return new Map(errors.map(({ start, messageText }) => [
    lines[source.getLineAndCharacterOfPosition(start!).line]!.replace(/^;\((.*)\)$/, '$1'),
    ts.flattenDiagnosticMessageText(messageText, '\n').split('\n')[0]!
  ]))
}
