'use strict'
// Does what most tests do, so that V8 compiles those functions of the bundle, and then stores their code.
const { modules, saveCode } = require('./load.cjs').loadBundle(process.argv[2])

async function work () {
  const { RingMQ, startBroker } = modules['src/index.ts']()
  modules['src/cli/program.ts']().buildProgram()
  const broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal' }, { runsHere: true })
  const client = new RingMQ({ brokers: broker.address })
  await client.producer().send({ topic: 'orders', value: 'lamp' })
  await new Promise(resolve => client.consumer({ group: 'shop', topics: ['orders'] }).forEach(resolve))
  await client.jobs().put('mails', 'hello')
  await client.close()
  await broker.close()
}

function end () {
  saveCode()
  process.exit()
}

// If the sources are broken, the tests will say so better.
setTimeout(end, 30_000)
process.on('uncaughtException', end)
work().then(end, end)
