/** Returns the version, threads, disk space and settings of the broker that receives the request. */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, int32, int64, string, struct } from '../schema.ts'

export const describeBroker = defineApi({
  key: 10058,
  name: 'describeBroker',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** Whether to include the settings. They need DescribeConfigs on the cluster, and the rest needs Describe. */
    withSettings: bool().or(false)
  },
  response: {
    ...responseHead,
    version: string().or(''),
    startedMs: int64().or(-1),
    threads: array({ connections: int32() }).or([]),
    dataDir: string().or(''),
    /** The size of the disk that holds `dataDir`, or -1 if it is unknown. */
    totalBytes: int64().or(-1),
    freeBytes: int64().or(-1),
    /** The settings by their keys in the configuration file, with secrets masked. */
    settings: array({
      name: string(),
      value: string(),
      /** The flag, variable or file that gave the value, or `default`. */
      source: string(),
      fallback: string(),
      description: string()
    }).or([]),
    /** The values of the gauges `ringmq_memory_*`. */
    memory: struct({
      limitBytes: int64(),
      budgetBytes: int64(),
      usedBytes: int64(),
      uses: array({ use: string(), bytes: int64() })
    }).nullable().tagged(0)
  }
})
