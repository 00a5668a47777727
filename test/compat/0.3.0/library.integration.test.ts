/** What the job library of be458845 stored (`write.ts`), opened by today's. */
import t from 'tap'
import { Archive } from '../kit/archive.ts'
import { testDatabases } from './databases.ts'

testDatabases(t, new Archive(import.meta.dirname))
