/** Fetches Java libraries with Maven and compiles Java programs, each once. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runProgram } from '../process-stats.ts'
import { exclusively, installMsMax, installOnce, textOf } from './install-once.ts'

/**
 * The flags of every JVM whose speed is not measured. It does little work and ends soon, so the optimizing compiler, a
 * concurrent collector and the verification of classes would only cost CPU.
 */
export const lightJavaFlags = [
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-XX:-UsePerfData',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
  // Otherwise the loading of classes alone causes several full collections.
  '-XX:MetaspaceSize=128m'
]

const logging = `<Configuration status="error">
  <Appenders><Console name="out" target="SYSTEM_ERR"><PatternLayout pattern="%d %p %m (%c{1})%n"/></Console></Appenders>
  <Loggers><Root level="warn"><AppenderRef ref="out"/></Root></Loggers>
</Configuration>
`

/** Returns the class path of artifacts (`GROUP:NAME:VERSION`) and their dependencies, which is in .peers/NAME/lib. */
export async function mavenClasspath (name: string, artifacts: readonly string[]): Promise<string> {
  const root = await installOnce(name, [...artifacts, logging], async cwd => {
    writeFileSync(join(cwd, 'pom.xml'), pomOf(artifacts))
    await runMaven(cwd, 'dependency:copy-dependencies', '-DoutputDirectory=lib', '-DincludeScope=runtime')
    writeFileSync(join(cwd, 'lib', 'log4j2.xml'), logging)
  })
  return `${root}/lib:${root}/lib/*`
}

export async function runMaven (cwd: string, ...args: string[]): Promise<void> {
  const env = { MAVEN_OPTS: [...lightJavaFlags, process.env.MAVEN_OPTS ?? ''].join(' ') }
  // Maven does not lock its local repository.
  await exclusively('maven', () => runProgram('mvn', ['-q', '-B', ...args], { cwd, env, withinMs: installMsMax }))
}

/** Returns the folder .peers/classes/NAME, which has the classes of these source files. */
export async function compileJava (name: string, sources: readonly string[], classpath: string): Promise<string> {
  return await installOnce(join('classes', name), sources.map(textOf), async folder => {
    const flags = [...lightJavaFlags.map(flag => `-J${flag}`), '-proc:none', '-cp', classpath, '-d', folder]
    await runProgram('javac', [...flags, ...sources], { withinMs: installMsMax })
  })
}

function pomOf (artifacts: readonly string[]): string {
  const dependencies = artifacts.map(artifact => artifact.split(':')).map(([group, name, version, classifier]) =>
    `<dependency><groupId>${group}</groupId><artifactId>${name}</artifactId><version>${version}</version>` +
    `${classifier === undefined ? '' : `<classifier>${classifier}</classifier>`}</dependency>`
  )
  return `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ringmq</groupId><artifactId>classpath</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    ${dependencies.join('\n    ')}
  </dependencies>
</project>
`
}
