/**
 * Installs and compiles the Java, Go and Python programs of all tiers of tests into .peers. It needs a JDK, Maven, Go
 * and Python. A test installs what it misses by itself, so this program only does the work earlier and in parallel.
 */
import { compileWitness } from '../../trials/from-kafka/witness.ts'
import { compileProgram, wordCountSource } from '../stream-processors/libraries.ts'
import { buildGoPrograms } from './go.ts'
import { java, olderJava } from './java.ts'
import { environments, pythonEnvironment } from './python/environments.ts'
import { Results } from './results.ts'
import { javaArguments } from './tiered/java.ts'

const results = new Results()
await Promise.all([
  results.run('Go: the clients', buildGoPrograms),
  results.run('Java: Apache Kafka and its client', java.prepare),
  results.run('Java: the older client', olderJava.prepare),
  results.run('Java: Streams, Connect and MirrorMaker', async () => await compileProgram(wordCountSource, 'ecosystem')),
  results.run('Java: the witness of a move from Kafka', compileWitness),
  results.run('Java: the readers of tiered topics', javaArguments),
  ...environments.map(async name => await results.run(`Python: ${name}`, async () => await pythonEnvironment(name)))
])
results.finish()
