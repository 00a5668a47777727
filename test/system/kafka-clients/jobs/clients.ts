/** Clients of beanstalkd from three languages. */
import { join } from 'node:path'
import { buildGoPrograms, goProgram } from '../go.ts'
import { interpreter, preparePython } from '../python.ts'
import type { JobClient } from './connection.ts'

export const jackd: JobClient = {
  name: 'jackd',
  prepare: async () => {
    import.meta.resolve('jackd')
  },
  command: [process.execPath, join(import.meta.dirname, 'with-jackd.mjs')],
  // Its `pause-tube` has no line's end.
  lacks: ['pause-tube', 'binary bodies', 'empty bodies']
}

const greenstalk: JobClient = {
  name: 'greenstalk',
  prepare: preparePython,
  command: [interpreter, join(import.meta.dirname, '../python/with_greenstalk.py')],
  lacks: []
}

const goBeanstalk: JobClient = {
  name: 'go-beanstalk',
  prepare: buildGoPrograms,
  command: [goProgram('beanstalk')],
  // It knows by itself which tubes it uses and watches.
  lacks: ['own tubes']
}

export const jobClients: readonly JobClient[] = [jackd, greenstalk, goBeanstalk]
