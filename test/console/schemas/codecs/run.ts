/**
 * The full trials of the codecs: `npm run trial codecs -- [--schemas N] [--damaged N] [--values N] [FOLDER…]`.
 * Each folder adds .proto files to the comparison with protoc, which encodes `--values` messages for each file.
 *
 * `npm run trial codecs` has three parts, and CI runs a short round of each:
 *
 * - avsc encodes values of 10,000 random Avro schemas. RingMQ must print each value, and turn that JSON into the same
 *   bytes.
 * - protoc compiles `.proto` files, and encodes random messages. RingMQ must derive the same types from the text and
 *   from the descriptor, and reproduce the bytes. The JSON parser of @bufbuild/protobuf checks the meaning of what it
 *   printed. Folders after `--` add files. The trial expects protoc in `.peers/protoc`, where `.ci/run programs`
 *   installs it.
 * - 100,000 damaged messages of each format are decoded in a small heap. Each must give a short reason, or JSON that
 *   can be sent again.
 *
 * Another test drives the codecs to their bounds under `--disallow-code-generation-from-strings`.
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { testSeeds } from '../../../support/seeds.ts'
import { compareWithAvsc } from './avro-trial.ts'
import { damageMessages, damageSchemas, formats } from './damage-trial.ts'
import { compareWithProtoc, protoFolders } from './protoc-trial.ts'

const { values: flags, positionals: folders } = parseArgs({
  allowPositionals: true,
  options: {
    schemas: { type: 'string', default: '10000' },
    damaged: { type: 'string', default: '100000' },
    values: { type: 'string', default: '5' }
  }
})

for (const format of formats) {
  console.log(`damaged ${format} messages:`, await damageMessages(format, Number(flags.damaged)))
  const count = Math.ceil(Number(flags.damaged) / 50)
  if (format !== 'json') console.log(`refused ${await damageSchemas(format, count)} of ${count} damaged schemas`)
}
console.log(`peak memory: ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`)
const differences = compareWithAvsc(testSeeds(Number(flags.schemas)))
console.log(`differences from avsc in ${flags.schemas} schemas:`, differences)
const report = compareWithProtoc([...protoFolders, ...folders.map(folder => resolve(folder))], Number(flags.values))
console.log('protoc:', report)
process.exitCode = differences.length + report.differences.length === 0 && report.files > 0 ? 0 : 1
