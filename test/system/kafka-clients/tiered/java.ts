/** The Java programs of this folder. */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { compileJava, lightJavaFlags } from '../../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../../support/programs/kafka.ts'

/** Compiles them if needed, and returns the arguments of `java` that precede the name of a class. */
export async function javaArguments (): Promise<string[]> {
  const classpath = await kafkaClasspath()
  const classes = await compileJava('tiered', globSync(join(import.meta.dirname, '*.java')).sort(), classpath)
  return ['-Xmx256m', ...lightJavaFlags, '-cp', `${classes}:${classpath}`]
}
